package io.redislock.reactor.work;

import static org.assertj.core.api.Assertions.assertThat;

import io.micrometer.observation.ObservationRegistry;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.micrometer.ObservedLocks;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Hooks;
import reactor.core.publisher.Mono;
import reactor.util.function.Tuple2;
import reactor.util.retry.Retry;

/** Reactor's own {@code usingWhen} around {@code acquire}, with no option for renewal. */
class ReactorUsingWhenTest {

    private static final Duration STEP = Duration.ofSeconds(12);
    /** Only {@code usingWhen} renews a handle with these options. */
    private static final LockOptions NAMED = LockOptions.defaults().expiry(Duration.ofSeconds(30));

    private final VirtualLocks virtual = new VirtualLocks();
    private final ReactiveRedisLocks locks = virtual.configured(builder -> { });
    /** Keeps dropped handles from the garbage collector, which would end their renewal too. */
    private final List<RedisLock> dropped = new ArrayList<>();

    enum Resource {
        PLAIN(locks -> locks.acquire("key")),
        NAMED_EXPIRY(locks -> locks.acquire("key", NAMED)),
        RETRIED(locks -> locks.acquireOrFail("key", NAMED).retryWhen(Retry.backoff(3, STEP))),
        TIMED(locks -> Mono.defer(() -> locks.acquire("key", NAMED)).timeout(STEP)),
        DECORATED(locks -> new ObservedLocks(locks, observations()).acquire("key", NAMED)),
        LOADED(locks -> locks.acquire("key", NAMED).delayElement(Duration.ZERO)),
        DEBUGGED(locks -> {
            Hooks.onOperatorDebug();
            return locks.acquire("key", NAMED).switchIfEmpty(Mono.error(IllegalStateException::new));
        });

        private final Function<ReactiveRedisLocks, Mono<RedisLock>> acquisition;

        Resource(Function<ReactiveRedisLocks, Mono<RedisLock>> acquisition) {
            this.acquisition = acquisition;
        }
    }

    @AfterEach
    void close() {
        Hooks.resetOnOperatorDebug();
        locks.close().subscribe();
        virtual.close();
    }

    @ParameterizedTest
    @EnumSource
    void monoKeepsItsLockBeyondTheExpiry(Resource resource) {
        assertHeldThroughout(Mono.usingWhen(resource.acquisition.apply(locks), lock -> steps(lock).collectList(),
                RedisLock::release));
    }

    @ParameterizedTest
    @EnumSource
    void fluxKeepsItsLockBeyondTheExpiry(Resource resource) {
        assertHeldThroughout(Flux.usingWhen(resource.acquisition.apply(locks), this::steps, RedisLock::release)
                .collectList());
    }

    @Test
    void closingWaitsForTheWork() {
        CompletableFuture<Boolean> held = Mono.usingWhen(locks.acquire("key"), lock -> steps(lock).next(),
                RedisLock::release).toFuture();
        CompletableFuture<Void> closed = locks.close().toFuture();

        virtual.pass(STEP);

        assertThat(held).isCompletedWithValue(true);
        assertThat(closed).isCompleted();
    }

    @Test
    void withNoRenewalTheLeaseExpiresAndTheWarningSaysWhy() {
        try (LoggedLines log = new LoggedLines()) {
            CompletableFuture<List<Boolean>> held = Flux.usingWhen(
                    locks.acquire("key", LockOptions.defaults().noRenewal()), this::steps, RedisLock::release)
                    .collectList().toFuture();

            virtual.pass(STEP.multipliedBy(3));

            assertThat(held).isCompletedWithValue(List.of(true, true, false));
            assertThat(log.naming("key")).satisfiesExactly(
                    loss -> assertThat(loss)
                            .contains("WARN", "EXPIRED", "was not renewed", "noRenewal()", "autoRenew", "cache()"),
                    work -> assertThat(work).contains("ERROR", "still runs"));
        }
    }

    @Test
    void fixedLeasesBeforeAndInsideUsingWhenAreNotRenewed() {
        locks.acquire("before", NAMED).flatMap(before -> Mono.usingWhen(locks.acquire("key", NAMED),
                lock -> locks.acquire("inside", NAMED)
                        .flatMap(inside -> Mono.never().thenReturn(List.of(before, inside))),
                RedisLock::release)).subscribe();

        virtual.pass(STEP.multipliedBy(3));

        assertThat(virtual.store.value("before")).isEmpty();
        assertThat(virtual.store.value("inside")).isEmpty();
        assertThat(virtual.store.value("key")).isPresent();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void fixedLeaseThatTheResourceDropsExpires(boolean secondKeyIsBusy) {
        locks.take("busy", "rival", Duration.ofHours(1)).subscribe();
        Mono<RedisLock> second = secondKeyIsBusy ? locks.acquire("busy") : Mono.empty();
        Mono<Tuple2<RedisLock, RedisLock>> both = locks.acquire("key", NAMED).doOnNext(dropped::add)
                .zipWhen(first -> second);

        Mono.usingWhen(both, pair -> Mono.never(), pair -> pair.getT1().release()).subscribe();
        virtual.pass(Duration.ofSeconds(31));

        assertThat(dropped).hasSize(1);
        assertThat(virtual.store.value("key")).isEmpty();
    }

    @Test
    void closingWaitsBrieflyForAHandleOnItsWay() {
        Mono.usingWhen(locks.acquire("dropped").filter(lock -> !dropped.add(lock)), lock -> Mono.never(),
                RedisLock::release).subscribe();
        CompletableFuture<Boolean> held = Mono.usingWhen(locks.acquire("key").delayElement(Duration.ofMillis(100)),
                lock -> steps(lock).next(), RedisLock::release).toFuture();

        CompletableFuture<Void> closed = locks.close().toFuture();
        virtual.pass(STEP.plusSeconds(1));

        assertThat(held).isCompletedWithValue(true);
        assertThat(closed).isCompleted();
    }

    @Test
    void handleThatArrivesLateIsRenewedFromThen() {
        CompletableFuture<List<Boolean>> held = Flux.usingWhen(
                locks.acquire("key", NAMED).delayElement(STEP.multipliedBy(2)), this::steps, RedisLock::release)
                .collectList().toFuture();

        virtual.pass(STEP.multipliedBy(5));

        assertThat(held).isCompletedWithValue(List.of(true, true, true));
    }

    @Test
    void extensionsOutlastTheHour() {
        CompletableFuture<Long> extensions = Flux.usingWhen(locks.acquire("key"),
                lock -> Flux.interval(Duration.ofMinutes(1)).take(120)
                        .concatMap(batch -> lock.extend(Duration.ofMinutes(2))),
                RedisLock::release).filter(extended -> extended).count().toFuture();

        virtual.pass(Duration.ofHours(2));

        assertThat(extensions).isCompletedWithValue(120L);
    }

    @Test
    void expiryOutlastsTheHour() {
        CompletableFuture<Boolean> held = Mono.usingWhen(
                locks.acquire("key", LockOptions.defaults().expiry(Duration.ofHours(3))),
                lock -> Mono.delay(Duration.ofMinutes(170)).map(end -> lock.isAcquired()),
                RedisLock::release).toFuture();

        virtual.pass(Duration.ofHours(3));

        assertThat(held).isCompletedWithValue(true);
    }

    private void assertHeldThroughout(Mono<List<Boolean>> call) {
        CompletableFuture<List<Boolean>> held = call.toFuture();

        virtual.pass(STEP.multipliedBy(3));

        assertThat(held).isCompletedWithValue(List.of(true, true, true));
        assertThat(virtual.store.value("key")).isEmpty();
    }

    private Flux<Boolean> steps(RedisLock lock) {
        return Flux.interval(STEP).take(3).map(step -> lock.isAcquired() && virtual.store.value("key").isPresent());
    }

    private static ObservationRegistry observations() {
        ObservationRegistry registry = ObservationRegistry.create();
        registry.observationConfig().observationHandler(context -> true);
        return registry;
    }
}
