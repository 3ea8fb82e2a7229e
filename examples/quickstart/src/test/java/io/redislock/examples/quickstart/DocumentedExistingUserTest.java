package io.redislock.examples.quickstart;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.StatusOutput;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.CommandType;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Documentation;
import io.redislock.testsupport.EmbeddedRedis;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;

/** Runs the documented command for a Redis user that an application already has. */
@Tag("slow")
class DocumentedExistingUserTest {

    @ParameterizedTest
    @ValueSource(strings = {"~cart:* +incr", "~* +incr", "~* +@all"})
    void userGainsTheLocksAndKeepsItsPasswordAndCommands(String rights) {
        String command = Documentation.blocks("redis").stream().filter(block -> block.startsWith("ACL SETUSER app "))
                .findFirst().orElseThrow();
        List<String> arguments = Stream.of(command.split(" ")).skip(1)
                .filter(word -> !(rights.contains("~*") && word.startsWith("~"))).toList();
        String line;
        try (EmbeddedRedis redis = EmbeddedRedis.start("user app on >mine " + rights);
                RedisClient client = RedisClient.create(redis.uri())) {
            var admin = client.connect().sync();
            admin.set("cart:1", "41");

            admin.dispatch(CommandType.ACL, new StatusOutput<>(StringCodec.UTF8),
                    new CommandArgs<>(StringCodec.UTF8).addValues(arguments));

            assertThat(incrementUnderALock(redis)).isEqualTo(42);
            line = admin.aclList().stream().filter(user -> user.startsWith("user app ")).findFirst().orElseThrow();
        }
        assertThat(line).as("the hashes of its passwords").containsOnlyOnce("#");
        try (EmbeddedRedis fromFile = EmbeddedRedis.start(line)) {
            assertThat(incrementUnderALock(fromFile)).isOne();
        }
    }

    private static Long incrementUnderALock(EmbeddedRedis redis) {
        try (RedisClient client = RedisClient.create(redis.uri().replace("redis://", "redis://app:mine@"))) {
            var carts = client.connect().async();
            ReactiveRedisLocks locks = ReactiveRedisLocks.builder(client).keyPrefix("quickstart:").build();
            try {
                return locks.withLock("cart", lock -> Mono.fromCompletionStage(carts.incr("cart:1")))
                        .block(Await.PATIENCE);
            } finally {
                locks.close().block(Await.PATIENCE);
            }
        }
    }
}
