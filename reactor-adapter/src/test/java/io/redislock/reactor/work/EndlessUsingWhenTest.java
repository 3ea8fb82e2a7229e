package io.redislock.reactor.work;

import io.redislock.LockLoss;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.work.EnclosingRequest;
import io.redislock.reactor.support.FaultyLockStore;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.BaseSubscriber;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

import static org.assertj.core.api.Assertions.assertThat;

/** The library cannot stop the work of Reactor's own {@code usingWhen}, so it must not free the key under it. */
class EndlessUsingWhenTest {

    private static final Duration HOUR = Duration.ofHours(1);

    private final VirtualLocks virtual = new VirtualLocks();
    private final ReactiveRedisLocks locks = virtual.configured(builder -> { });
    private final Disposable.Composite pipelines = Disposables.composite();
    private final LoggedLines log = new LoggedLines();
    private final AtomicInteger running = new AtomicInteger();

    @AfterEach
    void close() {
        pipelines.dispose();
        locks.close().subscribe();
        virtual.close();
        log.close();
    }

    @Test
    void oneRelayRunsForHoursWhileAnotherInstanceRetries() {
        for (ReactiveRedisLocks instance : new ReactiveRedisLocks[] {locks, virtual.locks}) {
            pipelines.add(Flux.usingWhen(instance.acquire("key"), lock -> relay(), RedisLock::release)
                    .repeat().subscribe());
        }

        virtual.pass(HOUR.multipliedBy(3));

        assertThat(running).hasValue(1);
        assertThat(log.naming("key")).isEmpty();
    }

    @Test
    void monoOfThreeHoursKeepsItsKey() {
        CompletableFuture<Boolean> held = Mono.usingWhen(locks.acquire("key"),
                lock -> Mono.delay(HOUR.multipliedBy(3)).map(end -> lock.isAcquired()), RedisLock::release).toFuture();

        virtual.pass(HOUR.multipliedBy(3));

        assertThat(held).isCompletedWithValue(true);
        assertThat(virtual.store.value("key")).isEmpty();
    }

    @Test
    void slowCleanUpAfterLongWorkKeepsTheKey() {
        CompletableFuture<Boolean> released = new CompletableFuture<>();
        Mono.usingWhen(locks.acquire("key"), lock -> Mono.delay(HOUR.multipliedBy(2)),
                lock -> Mono.delay(Duration.ofMinutes(5)).then(lock.release()).doOnNext(released::complete))
                .subscribe();

        virtual.pass(HOUR.multipliedBy(3));

        assertThat(released).isCompletedWithValue(true);
    }

    @ParameterizedTest
    @ValueSource(strings = {"completes", "hangs", "follows a cancel"})
    void cleanUpThatNeverReleasesGetsAnHour(String cleanUp) {
        CompletableFuture<LockLoss> loss = new CompletableFuture<>();
        boolean cancelled = cleanUp.equals("follows a cancel");
        Disposable pipeline = Mono.usingWhen(
                locks.acquire("key").doOnNext(lock -> pipelines.add(lock.lost().subscribe(loss::complete))),
                lock -> cancelled ? Mono.never() : Mono.empty(),
                lock -> cleanUp.equals("hangs") ? Mono.never() : Mono.empty()).subscribe();
        pipelines.add(pipeline);
        if (cancelled) {
            pipeline.dispose();
        }

        virtual.pass(HOUR);
        assertThat(loss).isNotDone();
        virtual.pass(Duration.ofSeconds(35));

        assertThat(loss).isCompletedWithValue(LockLoss.EXPIRED);
        assertThat(log.naming("key")).singleElement().asString().contains("WARN", "an hour", "clean-up");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void workInARequestGetsAnHourUnlessItIsAJob(boolean job) {
        EnclosingRequest.Provider request = () -> null;
        Flux<Long> relay = Flux.usingWhen(locks.acquire("key"), lock -> relay(), RedisLock::release)
                .contextWrite(Context.of(EnclosingRequest.Provider.class, request));
        pipelines.add(job ? relay.subscribe() : relay.subscribeWith(new BaseSubscriber<Long>() { }));

        virtual.pass(HOUR);
        assertThat(virtual.store.value("key")).isPresent();
        virtual.pass(Duration.ofSeconds(35));

        assertThat(virtual.store.value("key").isPresent()).isEqualTo(job);
    }

    @Test
    void maximumHoldThatTheApplicationHasSetApplies() {
        start(LockOptions.defaults().autoRenew(Duration.ofMinutes(2)), lock -> relay());

        virtual.pass(Duration.ofMinutes(3));

        assertThat(virtual.store.value("key")).isEmpty();
        assertThat(log.with("ERROR")).singleElement().asString().contains("still runs");
    }

    @ParameterizedTest
    @ValueSource(ints = {30, 3600})
    void closingShortensTheKeyToFiveSeconds(int expirySeconds) {
        start(LockOptions.defaults().expiry(Duration.ofSeconds(expirySeconds)), lock -> relay());

        CompletableFuture<Void> closed = locks.close().toFuture();
        virtual.pass(Duration.ofSeconds(10));

        assertThat(closed).isCompleted();
        assertThat(running).hasValue(1);
        assertThat(log.with("to expire")).singleElement().asString()
                .contains("\"key\"", "RedisLock.usingWhen", "whileLeader", "@Leader");
        assertKeyExpiresIn(Duration.ofSeconds(5));
    }

    @Test
    void closingWithoutTimeoutsShortensTheKeyToo() {
        ReactiveRedisLocks hasty = virtual.configured(builder -> builder.drainTimeout(Duration.ZERO)
                .closeTimeout(Duration.ZERO));
        pipelines.add(Flux.usingWhen(hasty.acquire("key"), lock -> relay(), RedisLock::release).subscribe());

        hasty.close().subscribe();

        assertKeyExpiresIn(Duration.ofSeconds(5));
    }

    @Test
    void closingShortensTheKeyOfACleanUpThatHangs() {
        pipelines.add(Flux.usingWhen(locks.acquire("key"), lock -> relay().takeUntilOther(
                lock.lost().delayElement(Duration.ofSeconds(1))), lock -> Mono.never()).subscribe());

        locks.close().subscribe();
        virtual.pass(Duration.ofSeconds(10));

        assertKeyExpiresIn(Duration.ofSeconds(5));
    }

    @Test
    void renewalThatIsAnsweredAfterTheDrainDoesNotFreeTheKey() {
        start(LockOptions.defaults(), lock -> relay());
        virtual.pass(Duration.ofMillis(5100));
        virtual.store.latency(Duration.ofMillis(1500));

        locks.close().subscribe();
        virtual.pass(Duration.ofSeconds(10));

        assertThat(virtual.store.prolongations()).isOne();
        assertKeyExpiresIn(Duration.ofSeconds(5));
    }

    @ParameterizedTest
    @CsvSource({"12, 0, 0, 2", "60, 40, 0, 30", "60, 0, 20, 20", "60, 12, 1, 5", "60, 600, 0, 50", "60, 0, 600, 50"})
    void closingNeitherLengthensTheKeyNorCutsItsMinimumHold(int expiry, int holdAtLeast, int holdAfter, int left) {
        start(LockOptions.defaults().noRenewal().expiry(Duration.ofSeconds(expiry))
                .holdAtLeast(Duration.ofSeconds(holdAtLeast)).holdAfter(Duration.ofSeconds(holdAfter)),
                lock -> relay());

        locks.close().subscribe();
        virtual.pass(Duration.ofSeconds(10));

        assertKeyExpiresIn(Duration.ofSeconds(left));
    }

    @Test
    void closingWaitsASecondAtMostToShortenAKey() {
        start(LockOptions.defaults().expiry(HOUR).commandTimeout(HOUR), lock -> relay());
        CompletableFuture<Void> closed = locks.close().toFuture();
        virtual.pass(Duration.ofSeconds(9));
        virtual.store.faults(FaultyLockStore.Fault.NO_REPLY);

        virtual.pass(Duration.ofSeconds(2));

        assertThat(virtual.store.faultsLeft()).isZero();
        assertThat(closed).isCompleted();
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 3})
    void workThatEndsWithinTheCloseTimeoutFreesTheKeyAtOnce(int seconds) {
        start(LockOptions.defaults(),
                lock -> relay().takeUntilOther(lock.lost().delayElement(Duration.ofSeconds(seconds))));

        CompletableFuture<Void> closed = locks.close().toFuture();
        virtual.pass(Duration.ofSeconds(5 + seconds).minusMillis(1));
        assertThat(virtual.store.value("key")).isPresent();
        virtual.pass(Duration.ofMillis(1));

        assertThat(closed).isCompleted();
        assertThat(virtual.store.value("key")).isEmpty();
        virtual.pass(Duration.ofSeconds(10));
        assertThat(log.with("usingWhen")).isEmpty();
    }

    @Test
    void closingLeavesTheKeyOfAHandleThatArrivedLate() {
        pipelines.add(Flux.usingWhen(locks.acquire("key").delayElement(Duration.ofSeconds(2)), lock -> relay(),
                RedisLock::release).subscribe());
        locks.withLock("other", lock -> Mono.delay(Duration.ofSeconds(3))).subscribe();

        locks.close().subscribe();
        virtual.pass(Duration.ofSeconds(10));

        assertThat(running).hasValue(1);
        assertThat(virtual.store.value("key")).isPresent();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void workThatOutlivesALossIsAnError(boolean revoked) {
        start(LockOptions.defaults().noRenewal(), lock -> relay());

        if (revoked) {
            locks.revoke("key").subscribe();
        } else {
            virtual.pass(Duration.ofSeconds(30));
        }
        assertThat(log.with("ERROR")).isEmpty();
        virtual.pass(Duration.ofMinutes(1));

        assertThat(log.with("ERROR")).singleElement().asString()
                .contains("\"key\"", "still runs", "RedisLock.usingWhen", "whileLeader", "@Leader");
    }

    @Test
    void workThatStopsAtALossIsNoError() {
        start(LockOptions.defaults().noRenewal(),
                lock -> relay().takeUntilOther(lock.lost().delayElement(Duration.ofMillis(900))));

        virtual.pass(Duration.ofMinutes(1));

        assertThat(running).hasValue(0);
        assertThat(log.with("ERROR")).isEmpty();
    }

    @Test
    void errorAtTheMaximumHoldNamesTheLeader() {
        CompletableFuture<Long> stream = locks.withLockMany("key", lock -> relay()).ignoreElements().toFuture();

        virtual.pass(HOUR.plusSeconds(1));

        assertThat(stream).failsWithin(Duration.ZERO).withThrowableThat().havingCause()
                .isInstanceOf(LockLostException.class).withMessageContainingAll("autoRenew", "whileLeader", "@Leader");
    }

    private void assertKeyExpiresIn(Duration left) {
        virtual.pass(left.minusMillis(1));
        assertThat(virtual.store.value("key")).isPresent();
        virtual.pass(Duration.ofMillis(2));
        assertThat(virtual.store.value("key")).isEmpty();
    }

    private void start(LockOptions options, Function<RedisLock, Flux<Long>> work) {
        pipelines.add(Flux.usingWhen(locks.acquire("key", options), work, RedisLock::release).subscribe());
    }

    private Flux<Long> relay() {
        return Flux.interval(Duration.ofMinutes(1)).doFirst(running::incrementAndGet)
                .doFinally(end -> running.decrementAndGet());
    }
}
