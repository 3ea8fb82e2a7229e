package io.redislock.reactor.observing;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;

import io.redislock.LocalHold;
import io.redislock.LockInfo;
import io.redislock.reactor.LocksInUse;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.OptionalLong;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;

/** A key may come from a request, so whatever an application may log shows it quoted, escaped and shortened. */
class KeysInMessagesTest {

    private static final String KEY = "order\nFORGED" + "x".repeat(100);
    private static final String SHOWN = "\"order\\u" + "000aFORGED" + "x".repeat(52) + "…\"";

    private final InMemoryLocks locks = new InMemoryLocks();

    @Test
    void aHandleShowsItsKeyEscaped() {
        assertThat(locks.withLock(KEY, lock -> Mono.just(lock.toString())).block(Await.PATIENCE))
                .startsWith("RedisLock[key=" + SHOWN + ", state=HELD");
    }

    @Test
    void aLockInfoShowsItsKeyEscaped() {
        assertThat(new LockInfo(KEY, LockInfo.Kind.FREE, List.of()))
                .hasToString("LockInfo[key=" + SHOWN + ", kind=FREE, holders=[]]");
    }

    @Test
    void aLocalHoldShowsItsKeyEscaped() {
        assertThat(new LocalHold(KEY, Duration.ofSeconds(1), Duration.ofSeconds(2), OptionalLong.of(3),
                LocalHold.Stage.WORK, false)).hasToString("LocalHold[key=" + SHOWN
                + ", heldFor=PT1S, remaining=PT2S, fencingToken=OptionalLong[3], waitsFor=WORK, revoked=false]");
    }

    @Test
    void locksInUseShowTheirKeysEscaped() {
        LocksInUse inUse = new LocksInUse(
                List.of(new LocalHold(KEY, Duration.ofSeconds(1), Duration.ofSeconds(2), OptionalLong.of(3),
                        LocalHold.Stage.WORK, false)),
                List.of(new LocksInUse.Waiting(KEY, 4, Duration.ofSeconds(5))));

        assertThat(inUse).hasToString("LocksInUse[held=[LocalHold[key=" + SHOWN
                + ", heldFor=PT1S, remaining=PT2S, fencingToken=OptionalLong[3], waitsFor=WORK, revoked=false]], "
                + "waiting=[Waiting[key=" + SHOWN + ", callers=4, longest=PT5S]]]");
    }

    @Test
    void losingALockThatIsNotHeldShowsItsKeyEscaped() {
        assertThatIllegalStateException().isThrownBy(() -> locks.lose(KEY))
                .withMessageStartingWith("The lock " + SHOWN + " cannot be lost");
    }
}
