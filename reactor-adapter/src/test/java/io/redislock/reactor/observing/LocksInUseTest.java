package io.redislock.reactor.observing;

import io.redislock.LocalHold;
import io.redislock.LockOptions;
import io.redislock.reactor.LocksInUse;
import io.redislock.reactor.support.VirtualTime;
import io.redislock.reactor.support.Waiters;
import io.redislock.test.InMemoryLocks;
import java.time.Duration;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.test.scheduler.VirtualTimeScheduler;

import static org.assertj.core.api.Assertions.assertThat;

/** What a process says of its own locks, in virtual time. */
class LocksInUseTest {

    private static final Duration SECOND = Duration.ofSeconds(1);
    private static final LockOptions OPTIONS = LockOptions.defaults().expiry(Duration.ofSeconds(10)).fenced();

    private final VirtualTimeScheduler time = VirtualTime.install();
    private final InMemoryLocks locks = new InMemoryLocks();
    private final Waiters callers = new Waiters(locks);

    @AfterEach
    void realTime() {
        VirtualTimeScheduler.reset();
    }

    @Test
    void aLockIsHeldFromItsAcquisitionToItsRelease() {
        callers.waits("key", OPTIONS);
        time.advanceTimeBy(SECOND);

        assertThat(locks.inUse().held()).containsExactly(new LocalHold("key", SECOND,
                callers.lock().remaining(), callers.lock().fencingToken(), LocalHold.Stage.WORK, false));
        assertThat(locks.inUse().waiting()).isEmpty();

        callers.release();

        assertThat(locks.inUse().held()).isEmpty();
    }

    @Test
    void aLostLockIsNotHeld() {
        callers.waits("key", OPTIONS);

        locks.lose("key");

        assertThat(locks.inUse().held()).isEmpty();
    }

    @Test
    void callersWaitUntilTheyHaveTheLockOrLeave() {
        callers.waits("key", OPTIONS);
        callers.waits("key", OPTIONS);
        time.advanceTimeBy(SECOND);
        callers.waits("key", OPTIONS);

        assertThat(locks.inUse().waiting()).containsExactly(new LocksInUse.Waiting("key", 2, SECOND));

        callers.release();

        assertThat(locks.inUse().waiting())
                .containsExactly(new LocksInUse.Waiting("key", 1, Duration.ZERO));
    }
}
