package io.redislock.reactor.topology;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** A Redlock whose clients do not all lead to different servers. */
@Tag("slow")
@Tag("versions")
class RedlockRepeatedServerTest {

    private static final String WARNING = "more than one client";

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final String first = startServer();
    private final String second = startServer();

    @Test
    void threeDatabasesOfOneServerWorkAfterOneWarning() {
        try (LoggedLines log = new LoggedLines()) {
            ReactiveRedisLocks locks = connect(first + "/0", first + "/1", first + "/2");

            assertThat(locks.withLock("key", lock -> Mono.just("done")).block(Await.PATIENCE)).isEqualTo("done");
            assertThat(log.with(WARNING)).singleElement().asString().contains("WARN", addressOf(first));
        }
    }

    @Test
    void credentialsAreIgnoredAndNotShown() {
        assertThat(warningsFor(first, first.replace("://", "://someone:secret@"), second)).singleElement().asString()
                .contains(addressOf(first)).doesNotContain(addressOf(second), "someone", "secret");
    }

    @Test
    void socketsAndSentinelsAreCompared() {
        String one = "127.0.0.1:" + RedisURI.create(first).getPort();
        String other = "127.0.0.1:" + RedisURI.create(second).getPort();

        assertThat(warningsFor(first, second, startServer(), startServer(), startServer(), startServer(),
                "redis-socket:///missing/redis.sock", "redis-socket:///missing/redis.sock?database=1",
                "redis-sentinel://secret@" + one + "," + other + "#locks",
                "redis-sentinel://" + other + "," + one + "#locks",
                "redis-sentinel://" + other + "," + one + "#another")).singleElement().asString()
                .contains("/missing/redis.sock", "locks", one, other).doesNotContain("another", "secret");
    }

    @Test
    void differentServersAndClientsWithoutAnAddressCauseNoWarning() {
        assertThat(warningsFor(first, second, startServer(), null, null)).isEmpty();
    }

    private List<String> warningsFor(String... uris) {
        try (LoggedLines log = new LoggedLines()) {
            connect(uris);
            return log.with(WARNING);
        }
    }

    private ReactiveRedisLocks connect(String... uris) {
        return deployment.locks(ReactiveRedisLocks.builder(Stream.of(uris)
                .map(uri -> deployment.closeAfterTest(uri == null ? RedisClient.create() : RedisClient.create(uri)))
                .toList()));
    }

    private String startServer() {
        return deployment.closeAfterTest(EmbeddedRedis.start()).uri();
    }

    private static String addressOf(String uri) {
        return uri.substring("redis://".length());
    }
}
