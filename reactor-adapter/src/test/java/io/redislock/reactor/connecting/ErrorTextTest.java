package io.redislock.reactor.connecting;

import io.lettuce.core.ClientOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

/** The messages that quote an error reply. */
@Tag("slow")
@Tag("versions")
class ErrorTextTest {

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn();

    @ParameterizedTest
    @ValueSource(strings = {"NOREPLICAS Not enough good replicas to write.",
        "READONLY You can't write against a read only replica.", "ERR Something unfamiliar went wrong."})
    void replyThatEndsASentenceGetsNoSecondFullStop(String reply) {
        FaultProxy proxy = FIXTURE.proxy();
        ReactiveRedisLocks locks = FIXTURE.locks(FIXTURE.client(proxy.uri(), ClientOptions.create()), same -> same);
        proxy.answerWithError(reply, false, command -> command.startsWith("EVAL") || command.startsWith("DEL"));

        assertThatExceptionOfType(LockUnavailableException.class)
                .isThrownBy(() -> locks.acquire(FIXTURE.freshKey(),
                        locks.defaults().commandTimeout(Duration.ofMillis(500))).block(Await.PATIENCE))
                .withMessageContaining(reply).withMessageNotContaining("..");
        proxy.answerWithError(reply, false, command -> false);
    }
}
