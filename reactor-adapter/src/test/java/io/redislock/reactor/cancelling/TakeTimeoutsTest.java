package io.redislock.reactor.cancelling;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.TimeoutOptions;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

/** A command is given up by the client's timeout and by ours, in either order, and runs all the same. */
@Tag("slow")
class TakeTimeoutsTest {

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn();

    @ParameterizedTest(name = "client {0} ms, ours {1} ms")
    @CsvSource({"1000, 1400", "1400, 1000", "60000, 1000"})
    void whatATakeGetsAfterBothTimeoutsIsGivenBack(long clientMillis, long ourMillis) throws Exception {
        FIXTURE.loadScripts();
        FaultProxy proxy = FIXTURE.proxy();
        RedisClient client = FIXTURE.client(proxy.uri(), ClientOptions.builder()
                .timeoutOptions(TimeoutOptions.enabled(Duration.ofMillis(clientMillis))).build());
        ReactiveRedisLocks locks = FIXTURE.locks(client, builder ->
                builder.defaults(LockOptions.defaults().commandTimeout(Duration.ofMillis(ourMillis))));
        String key = FIXTURE.freshKey();
        LocksFixture.awaitAnswer(locks, key);
        long setsBefore = FIXTURE.calls("set");
        proxy.refuse(true); // a new connection could replace this one before its late reply is read
        FIXTURE.server().pause();

        assertThatThrownBy(() -> locks.take(key, "mine", Duration.ofMinutes(5)).block(Await.PATIENCE))
                .isInstanceOfSatisfying(LockUnavailableException.class,
                        unavailable -> assertThat(unavailable.outcomeUnknown()).isTrue());
        Thread.sleep(500); // so that the other timeout, if it is not of a minute, has come too
        FIXTURE.server().resume();

        Await.until("the take has run", () -> FIXTURE.calls("set") > setsBefore);
        Await.until("it is given back", () -> !FIXTURE.exists(key));
    }
}
