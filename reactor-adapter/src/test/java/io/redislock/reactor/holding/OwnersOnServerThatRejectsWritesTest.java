package io.redislock.reactor.holding;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.SetArgs;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.lettuce.LettuceLockStore;
import io.redislock.reactor.internal.lettuce.connection.TestConnections;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import reactor.core.publisher.Mono;

/** What a replay learns from a server that rejects writes. Only a full server is certain to be the primary. */
class OwnersOnServerThatRejectsWritesTest {

    @ParameterizedTest
    @CsvSource({"replica, false", "without replicas, false", "full, true"})
    void absenceOfAValueCountsOnlyOnAPrimary(String state, boolean counts) {
        try (EmbeddedRedis server = EmbeddedRedis.start(); RedisClient client = RedisClient.create(server.uri())) {
            LockStore store = new LettuceLockStore(TestConnections.toPrimary(client.connect(), Mono.never()));
            RedisCommands<String, String> redis = client.connect().sync();
            redis.set("held", "owner", SetArgs.Builder.ex(600));
            switch (state) {
                case "replica" -> redis.replicaof(server.host(), server.port()); // of itself, so it keeps its data
                case "without replicas" -> redis.configSet("min-replicas-to-write", "1");
                default -> redis.configSet("maxmemory", "1");
            }

            assertThat(owners(store, "held", "owner")).hasValue(Set.of("owner"));
            assertThat(owners(store, "held", "another").isPresent()).isEqualTo(counts);
            assertThat(owners(store, "free", "owner").isPresent()).isEqualTo(counts);
            assertThat(store.unreachable(LockKey.of("", "held"), Await.PATIENCE)).isNull();
            store.close().block(Await.PATIENCE);
        }
    }

    private static Optional<Set<String>> owners(LockStore store, String key, String sought) {
        return store.owners(LockKey.of("", key), false, Set.of(sought), Await.PATIENCE).blockOptional(Await.PATIENCE);
    }
}
