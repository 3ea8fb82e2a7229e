package io.redislock.test;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

import io.redislock.LockLoss;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.RedisLock;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.test.StepVerifier;
import reactor.test.scheduler.VirtualTimeScheduler;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;

/** What tests can do to locks. */
class InMemoryLocksTest {

    private static final LockOptions RENEWED = LockOptions.defaults().autoRenew(Duration.ofHours(1));

    private final VirtualTimeScheduler time = VirtualTimeScheduler.getOrSet();
    private final InMemoryLocks locks = new InMemoryLocks();
    private final List<Object> signals = new ArrayList<>();

    @AfterEach
    void realTime() {
        VirtualTimeScheduler.reset();
    }

    @Test
    void resetUndoesWhatAnEarlierTestHasLeft() {
        InMemoryLocks shared = new InMemoryLocks(LockOptions.defaults().noWait());
        shared.makeBusy("busy");
        shared.withLock("job", shared.defaults().holdAfter(Duration.ofHours(1)), lock -> Mono.just(1)).block();
        var running = shared.withLock("running", lock -> Mono.never()).toFuture();
        shared.makeUnavailable();

        shared.reset();

        assertThat(running).failsWithin(Duration.ofSeconds(30));
        for (String key : new String[] {"busy", "job", "running"}) {
            assertThat(shared.withLock(key, lock -> Mono.just(key)).block()).isEqualTo(key);
        }
    }

    @Test
    void callerThatWaitsGetsABusyLockAsSoonAsItIsFree() {
        locks.makeBusy("key");
        locks.withLock("key", lock -> Mono.just("done")).subscribe(signals::add);
        time.advanceTimeBy(Duration.ofSeconds(9));
        assertThat(signals).isEmpty();

        locks.makeFree("key");

        assertThat(signals).containsExactly("done");
    }

    @Test
    void callersThatMissOneKeyShareAFlight() {
        locks.makeBusy("key");
        locks.singleFlight("key", Mono.empty(), lock -> Mono.just("first")).subscribe(signals::add);
        locks.singleFlight("key", Mono.empty(), lock -> Mono.just("second")).subscribe(signals::add);

        locks.makeFree("key");

        assertThat(signals).containsExactly("first", "first");
    }

    @Test
    void callerAfterAResetStartsANewFlight() {
        VirtualTimeScheduler.reset(); // only in real time is a loss announced on another thread
        for (int round = 0; round < 300; round++) {
            InMemoryLocks shared = new InMemoryLocks();
            shared.singleFlight("key", Mono.empty(), lock -> Mono.never()).onErrorComplete().subscribe();

            shared.reset();

            assertThat(shared.singleFlight("key", Mono.empty(), lock -> Mono.just("new")).block()).isEqualTo("new");
        }
    }

    @Test
    void thousandsOfCallersGetABusyLockOneAfterTheOther() {
        locks.makeBusy("key");
        Flux.range(0, 5_000).flatMap(caller -> locks.withLock("key", lock -> Mono.just(caller)), 5_000)
                .subscribe(signals::add, signals::add);

        locks.makeFree("key");
        time.advanceTimeBy(Duration.ofSeconds(9)); // other processes get their turns

        assertThat(signals).hasSize(5_000).startsWith(0, 1, 2).endsWith(4_999);
        assertThat(locks.inUse().held()).isEmpty();
    }

    @Test
    void busyLockDoesNotExpire() {
        locks.makeBusy("key");

        time.advanceTimeBy(Duration.ofDays(1_000));

        assertThat(locks.acquire("key", LockOptions.defaults().noWait()).blockOptional()).isEmpty();
    }

    @Test
    void lockThatIsHeldHereIsLeftByMakeFree() {
        RedisLock lock = locks.acquire("key", RENEWED).block();

        locks.makeFree("key");

        assertThat(lock.state()).isEqualTo(LockState.HELD);
        assertThat(locks.query("key").block()).isEqualTo(lock.value());
    }

    @Test
    void lockIsLostAtOnceAndItsWorkCancelled() {
        locks.withLock("key", lock -> Mono.never().doOnCancel(() -> signals.add("cancelled")))
                .subscribe(signals::add, failure -> signals.add(((LockLostException) failure).reason()));

        locks.lose("key");

        assertThat(signals).containsExactly("cancelled", LockLoss.DELETED);
        assertThat(locks.inUse().held()).isEmpty();
    }

    @Test
    void lockThatAnotherProcessTakesOverIsLostAtOnce() {
        RedisLock lock = locks.acquire("key", RENEWED).block();
        lock.lost().subscribe(signals::add);

        locks.makeBusy("key");

        assertThat(signals).containsExactly(LockLoss.TAKEN_OVER);
    }

    @Test
    void onlyALockThatIsHeldHereCanBeLost() {
        locks.makeBusy("busy");

        assertThatIllegalStateException().isThrownBy(() -> locks.lose("key"))
                .withMessageStartingWith("The lock \"key\" cannot be lost: it is not held here.");
        assertThatIllegalStateException().isThrownBy(() -> locks.lose("busy"));
        assertThat(locks.query("busy").block()).isNotNull();
    }

    @Test
    void nothingIsAcquiredWhileRedisIsUnavailable() {
        locks.makeUnavailable();
        StepVerifier.create(locks.withLock("key", lock -> Mono.just("done")))
                .verifyError(LockUnavailableException.class);

        locks.makeAvailable();

        assertThat(locks.withLock("key", lock -> Mono.just("done")).block()).isEqualTo("done");
    }

    @Test
    void heldLockOutlivesAnOutageThatIsShorterThanItsLease() {
        RedisLock lock = locks.acquire("key", RENEWED).block();

        locks.makeUnavailable();
        time.advanceTimeBy(Duration.ofSeconds(15));
        assertThat(lock.state()).isEqualTo(LockState.SUSPECT);
        locks.makeAvailable();
        time.advanceTimeBy(Duration.ofSeconds(5));

        assertThat(lock.state()).isEqualTo(LockState.HELD);
    }

    @Test
    void heldLockIsLostInAnOutageThatIsLongerThanItsLease() {
        RedisLock lock = locks.acquire("key", RENEWED).block();
        lock.lost().subscribe(signals::add);

        locks.makeUnavailable();
        time.advanceTimeBy(Duration.ofSeconds(30));

        assertThat(signals).containsExactly(LockLoss.EXPIRED);
    }

    @Test
    void callsWithoutOptionsHaveTheGivenOnes() {
        InMemoryLocks fenced = new InMemoryLocks(LockOptions.defaults().fenced());

        long first = fenced.withLock("key", lock -> Mono.just(lock.fencingToken().getAsLong())).block();
        long second = fenced.withLock("key", lock -> Mono.just(lock.fencingToken().getAsLong())).block();

        assertThat(second).isGreaterThan(first);
    }

    @Test
    void nothingIsAcquiredAfterClosing() {
        locks.close().block();

        StepVerifier.create(locks.acquire("key")).verifyError(LockUnavailableException.class);
    }
}
