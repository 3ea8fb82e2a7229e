package io.redislock.reactor.kinds;

import io.lettuce.core.RedisClient;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.RedisServer;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;

import static io.redislock.reactor.support.LocksFixture.PATIENT;
import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

/** Some managed servers do not let scripts call {@code TIME}, from which fencing tokens are made. */
class LeaderWithoutTimeTest {

    /** Scripts may not call {@code SAVE}, so under the name {@code TIME} it gives such a server's error. */
    @ParameterizedTest
    @ValueSource(strings = {"rename-command SAVE TIME", "rename-command SAVE ANOTHER"})
    void leadsWithoutAToken(String renaming) {
        try (RedisServer server = RedisServer.start("rename-command TIME CLOCK", renaming);
                RedisClient client = RedisClient.create(server.uri());
                LoggedLines log = new LoggedLines()) {
            ReactiveRedisLocks locks = ReactiveRedisLocks.builder(client).build();
            try {
                RedisLock term = locks.whileLeader("leader", PATIENT, Mono::just).blockLast(PATIENCE);

                assertThat(term.fencingToken()).isEmpty();
                assertThat(log.with("has no fencing token")).hasSize(1);
                assertThatThrownBy(() -> locks.acquire("fenced", PATIENT.fenced()).block(PATIENCE))
                        .isInstanceOf(LockUnavailableException.class).hasMessageContaining("TIME")
                        .hasMessageNotContaining("ACL");
            } finally {
                locks.close().block(PATIENCE);
            }
        }
    }
}
