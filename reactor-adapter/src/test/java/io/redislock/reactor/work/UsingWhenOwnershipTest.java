package io.redislock.reactor.work;

import static org.assertj.core.api.Assertions.assertThat;

import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationHandler;
import io.micrometer.observation.ObservationRegistry;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.micrometer.ObservedLocks;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.reactor.support.VirtualLocks;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.test.publisher.TestPublisher;

/** Which locks {@link RedisLock#usingWhen} releases, and when. */
class UsingWhenOwnershipTest {

    private static final Duration SECOND = Duration.ofSeconds(1);
    private static final LockOptions ONCE = LockOptions.defaults().noWait();

    private final VirtualLocks on = new VirtualLocks();
    private final ReactiveRedisLocks locks = on.locks;
    private final RuntimeException failure = new RuntimeException("a step failed");

    @AfterEach
    void close() {
        on.close();
    }

    @Test
    void aLockThatIsNotEmittedIsHeldUntilTheWorkEnds() {
        assertThat(heldDuring(locks.acquire("a").then(locks.acquire("b")))).isCompletedWithValue("ab");
        assertThat(held()).isEmpty();
    }

    @Test
    void anEmptyAcquisitionReleasesWithoutAMinimumHoldAndCompletesEmpty() {
        assertThat(heldDuring(locks.acquire("a", ONCE.holdAtLeast(SECOND)).filter(lock -> false)))
                .isCompletedWithValue(null);
        assertThat(held()).isEmpty();
    }

    @Test
    void anErrorPassesUnchangedAfterTheRelease() {
        on.store.latency(Duration.ofMillis(10));
        CompletableFuture<List<Object>> seen = heldDuring(locks.acquire("a").then(Mono.error(failure)))
                .handle((value, error) -> List.of(error, held()));

        on.pass(SECOND);

        assertThat(seen).isCompletedWithValue(List.of(failure, ""));
    }

    @Test
    void aCancelBeforeTheWorkReleasesEvenWithFinishOnCancel() {
        CompletableFuture<String> call = heldDuring(locks.acquire("a", ONCE.finishOnCancel()).delayElement(SECOND));

        assertThat(held()).isEqualTo("a");
        call.cancel(false);
        assertThat(held()).isEmpty();
    }

    @Test
    void grantsThatComeDuringAndAfterTheWorkAreReleased() {
        on.store.put("b", "another", SECOND.dividedBy(2));
        on.store.put("c", "another", Duration.ofMillis(2_500));
        Mono<RedisLock> during = locks.acquireOrFail("b").cache(); // which passes no cancel on
        Mono<RedisLock> after = locks.acquireOrFail("c").cache();
        RedisLock.usingWhen(Mono.firstWithSignal(during, after, locks.acquire("a")),
                lock -> Mono.delay(SECOND.multipliedBy(2))).subscribe();

        on.pass(SECOND);
        assertThat(locks.holds()).hasSize(2);
        on.pass(SECOND.multipliedBy(2));

        assertThat(after.toFuture()).isCompleted();
        assertThat(held()).isEmpty();
    }

    @Test
    void ownershipStopsAtAScopedCall() {
        assertThat(heldDuring(locks.withLock("a", lock -> locks.acquire("b")).then(locks.acquire("c"))))
                .isCompletedWithValue("bc");
        assertThat(held()).isEqualTo("b");
    }

    @Test
    void theWorkOfAScopedCallInsideCanJoinItsOwnLock() {
        assertThat(heldDuring(locks.withLock("a", lock -> locks.acquireOrFail("a", ONCE.reentrant())
                .flatMap(RedisLock::release)).then(locks.acquire("b")))).isCompletedWithValue("b");
    }

    @Test
    void ownershipStopsAtAFlightAndItsLookup() {
        Mono<RedisLock> lookup = locks.acquire("a", ONCE).ignoreElement();

        assertThat(heldDuring(locks.singleFlight("flight", lookup, lock -> locks.acquire("b"))
                .then(locks.acquire("c")))).isCompletedWithValue("abc");
        assertThat(held()).isEqualTo("ab");
    }

    @Test
    void locksOfTheWorkAreNotOwnedEvenInsideAnotherAcquisition() {
        assertThat(heldDuring(RedisLock.usingWhen(locks.acquire("a"), lock -> locks.acquire("b"))
                .then(locks.acquire("c")))).isCompletedWithValue("bc");
        assertThat(held()).isEqualTo("b");
    }

    @Test
    void aRetryWithoutAReleaseWaitsForItselfAndIsWarnedOnce() {
        try (LoggedLines log = new LoggedLines()) {
            CompletableFuture<String> call =
                    heldDuring(locks.acquireOrFail("a").then(Mono.<RedisLock>error(failure)).retry(2));

            on.pass(Duration.ofSeconds(15));
            assertThat(held()).isEqualTo("a");
            on.pass(Duration.ofSeconds(10));

            assertThat(call).isCompletedExceptionally();
            assertThat(held()).isEmpty();
            assertThat(log.with("waits for itself")).hasSize(1);
        }
    }

    @Test
    void aWaitForAnotherHoldersPermitIsNoMistake() {
        Mono<RedisLock> permit = locks.acquire("a", locks.defaults().permits(2));
        RedisLock.usingWhen(permit, lock -> Mono.delay(SECOND)).subscribe();
        try (LoggedLines log = new LoggedLines()) {
            CompletableFuture<String> call = heldDuring(permit.then(permit));

            on.pass(SECOND.multipliedBy(5));

            assertThat(call).isCompletedWithValue("a");
            assertThat(log.with("waits for itself")).isEmpty();
        }
    }

    @Test
    void aHandleThatIsEmittedAfterTheCancelIsReleased() {
        RedisLock earlier = locks.acquire("a").block();
        TestPublisher<RedisLock> racing = TestPublisher.createNoncompliant(TestPublisher.Violation.DEFER_CANCELLATION);
        heldDuring(racing.mono()).cancel(false);
        assertThat(held()).isEqualTo("a");

        racing.next(earlier);

        assertThat(held()).isEmpty();
    }

    @Test
    void aSingleGrantIsReleasedBesideAnEarlierHandle() {
        RedisLock earlier = locks.acquire("a").block();

        assertThat(heldDuring(locks.acquire("b").thenReturn(earlier))).isCompletedWithValue("ab");
        assertThat(held()).isEmpty();
    }

    @Test
    void aSingleObservedLockIsReleased() {
        ObservationRegistry registry = ObservationRegistry.create();
        registry.observationConfig().observationHandler(context -> true);

        assertThat(heldDuring(new ObservedLocks(locks, registry).acquire("a"))).isCompletedWithValue("a");
        assertThat(held()).isEmpty();
    }

    @Test
    void anEarlierHandleIsReleased() {
        assertThat(heldDuring(Mono.just(locks.acquire("a").block()))).isCompletedWithValue("a");
        assertThat(held()).isEmpty();
    }

    @Test
    void aDecoratorsReleaseRunsUnderTheLocksAndItsFailureLeavesNone() {
        List<String> heldAtRelease = new ArrayList<>();
        Mono<RedisLock> decorated = locks.acquire("b").map(lock -> (RedisLock) Proxy.newProxyInstance(
                getClass().getClassLoader(), new Class<?>[] {RedisLock.class},
                (proxy, method, arguments) -> !method.getName().equals("release") ? method.invoke(lock, arguments)
                        : Mono.fromRunnable(() -> heldAtRelease.add(held())).then(Mono.error(failure))));

        assertThat(heldDuring(locks.acquire("a").then(decorated))).isCompletedExceptionally();
        assertThat(heldAtRelease).containsExactly("ab");
        assertThat(held()).isEmpty();
    }

    @Test
    void theObservationOfADroppedLockEnds() {
        List<String> ended = new ArrayList<>();
        ObservationRegistry registry = ObservationRegistry.create();
        registry.observationConfig().observationHandler(new ObservationHandler<>() {
            @Override
            public boolean supportsContext(Observation.Context context) {
                return "redislock.lease".equals(context.getName());
            }

            @Override
            public void onStop(Observation.Context context) {
                ended.add(context.getHighCardinalityKeyValue("key").getValue() + " "
                        + context.getLowCardinalityKeyValue("outcome").getValue());
            }
        });
        ReactiveRedisLocks observed = new ObservedLocks(locks, registry);

        heldDuring(observed.acquire("a").then(observed.acquire("b")));
        heldDuring(observed.acquire("c").delayElement(SECOND)).cancel(false);

        assertThat(ended).containsExactly("b released", "a released", "c released");
    }

    private CompletableFuture<String> heldDuring(Mono<RedisLock> acquisition) {
        return RedisLock.usingWhen(acquisition, lock -> Mono.just(held())).toFuture();
    }

    private String held() {
        return Stream.of("a", "b", "c").filter(key -> on.store.value(key).isPresent()).reduce("", String::concat);
    }
}
