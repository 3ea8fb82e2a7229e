package io.redislock.reactor.kinds;

import io.lettuce.core.AclSetuserArgs;
import io.lettuce.core.ClientOptions;
import io.lettuce.core.protocol.CommandType;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;

import static io.redislock.reactor.support.LocksFixture.PATIENT;
import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

class LeaderAclTest {

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn();

    @ParameterizedTest
    @ValueSource(strings = {"app:*", "*"})
    void userWithoutFencingPermissionsLeadsWithoutAToken(String keyPattern) {
        FIXTURE.redis().aclSetuser("locks", AclSetuserArgs.Builder.on().addPassword("secret").resetKeys()
                .keyPattern(keyPattern).allCommands().removeCommand(CommandType.TIME));
        String uri = FIXTURE.server().uri().replace("://", "://locks:secret@");
        ReactiveRedisLocks locks = FIXTURE.locks(FIXTURE.client(uri, ClientOptions.create()), builder -> builder);

        try (LoggedLines log = new LoggedLines()) {
            RedisLock term = locks.whileLeader("app:leader", PATIENT, Mono::just).blockLast(PATIENCE);

            assertThat(term.fencingToken()).isEmpty();
            assertThat(log.with("has no fencing token")).hasSize(1);
        }
    }
}
