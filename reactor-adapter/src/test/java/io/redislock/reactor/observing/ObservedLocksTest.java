package io.redislock.reactor.observing;

import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationHandler;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.observation.contextpropagation.ObservationThreadLocalAccessor;
import io.redislock.LockLostException;
import io.redislock.LockNotAcquiredException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.micrometer.ObservedLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.test.StepVerifier;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

/** What a trace shows of a lock: one observation of the wait, one of the lease, and the work below that. */
class ObservedLocksTest {

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onTheSharedServer();

    private final ObservationRegistry registry = ObservationRegistry.create();
    private final List<String> ended = new CopyOnWriteArrayList<>();
    private final ReactiveRedisLocks locks = new ObservedLocks(FIXTURE.locks(), registry);
    private final String key = FIXTURE.freshKey();

    ObservedLocksTest() {
        registry.observationConfig().observationHandler(new ObservationHandler<>() {

            @Override
            public void onStop(Observation.Context context) {
                ended.add((context.getParentObservation() == null ? ""
                        : context.getParentObservation().getContextView().getName() + " > ")
                        + context.getName() + context.getLowCardinalityKeyValues().stream()
                                .map(tag -> " " + tag.getValue()).reduce("", String::concat)
                        + (context.getError() == null ? "" : " " + context.getError().getClass().getSimpleName()));
            }

            @Override
            public boolean supportsContext(Observation.Context context) {
                return true;
            }
        });
    }

    private Mono<String> observedWork(String name) {
        return Mono.deferContextual(context -> {
            Observation parent = context.get(ObservationThreadLocalAccessor.KEY);
            Observation.start(name, registry).parentObservation(parent).stop();
            return Mono.just(name);
        });
    }

    @Test
    void workIsShownBelowTheLeaseAndBothBelowTheCaller() {
        Observation request = Observation.start("request", registry);

        locks.withLock(key, lock -> observedWork("payment"))
                .contextWrite(context -> context.put(ObservationThreadLocalAccessor.KEY, request))
                .block(Await.PATIENCE);
        locks.withLockMany(key, lock -> Flux.concat(observedWork("read"), observedWork("write")))
                .contextWrite(context -> context.put(ObservationThreadLocalAccessor.KEY, request))
                .blockLast(Await.PATIENCE);

        assertThat(ended).containsExactly(
                "request > redislock.wait lock acquired",
                "redislock.lease > payment",
                "request > redislock.lease lock released",
                "request > redislock.wait lock acquired",
                "redislock.lease > read",
                "redislock.lease > write",
                "request > redislock.lease lock released");
    }

    @Test
    void keyIsThereForTracesButNoTagOfAMetric() {
        List<Observation.Context> contexts = new CopyOnWriteArrayList<>();
        registry.observationConfig().observationFilter(context -> {
            contexts.add(context);
            return context;
        });

        locks.withLock(key, lock -> Mono.empty()).block(Await.PATIENCE);

        assertThat(contexts).hasSize(2).allSatisfy(context -> {
            assertThat(context.getHighCardinalityKeyValue("key").getValue()).isEqualTo(key);
            assertThat(context.getLowCardinalityKeyValue("key")).isNull();
        });
    }

    @Test
    void busyLockIsShownAsAWaitThatGotNone() {
        RedisLock holder = FIXTURE.locks().acquire(key).block(Await.PATIENCE);

        assertThat(locks.acquire(key, LocksFixture.PATIENT.noWait()).block(Await.PATIENCE)).isNull();
        assertThatThrownBy(() -> locks.acquireOrFail(key, LocksFixture.PATIENT.noWait()).block(Await.PATIENCE))
                .isInstanceOf(LockNotAcquiredException.class);
        StepVerifier.create(locks.acquire(key, LocksFixture.PATIENT.retry(1, Duration.ofMinutes(5))))
                .expectSubscription()
                .thenCancel()
                .verify(Await.PATIENCE);

        assertThat(ended).containsExactly("redislock.wait lock not_acquired", "redislock.wait lock not_acquired",
                "redislock.wait lock abandoned");
        holder.release().block(Await.PATIENCE);
    }

    @Test
    void lostLockIsShownAsAnError() {
        assertThatThrownBy(() -> locks.withLock(key, lock -> FIXTURE.locks().release(key, lock.value())
                .then(lock.extend(Duration.ofMinutes(1)))
                .then(Mono.never())).block(Await.PATIENCE)).isInstanceOf(LockLostException.class);

        assertThat(ended).containsExactly("redislock.wait lock acquired",
                "redislock.lease lock lost LockLostException");
    }

    /** It would otherwise be held until it expires. */
    @ParameterizedTest
    @ValueSource(strings = {"redislock.wait", "redislock.lease"})
    void handlerThatThrowsDropsNoLock(String observation) {
        registry.observationConfig().observationFilter(context -> {
            if (observation.equals(context.getName())) {
                throw new IllegalStateException("on purpose");
            }
            return context;
        });

        assertThat(locks.withLock(key, lock -> Mono.just("worked")).block(Await.PATIENCE)).isEqualTo("worked");

        assertThat(FIXTURE.locks().query(key).block(Await.PATIENCE)).isNull();
    }

    /** No handler should throw these, but assertions do, and Kotlin's exceptions are all unchecked. */
    @ParameterizedTest
    @ValueSource(classes = {AssertionError.class, StackOverflowError.class, IOException.class})
    void handlerMayThrowAnything(Class<? extends Throwable> type) {
        registry.observationConfig().observationFilter(context -> {
            throw sneaky(type);
        }).observationHandler(new ObservationHandler<>() {

            @Override
            public void onStart(Observation.Context context) {
                throw sneaky(type);
            }

            @Override
            public boolean supportsContext(Observation.Context context) {
                return true;
            }
        });

        assertThat(locks.withLock(key, lock -> Mono.just("worked")).block(Await.PATIENCE)).isEqualTo("worked");

        assertThat(FIXTURE.locks().query(key).block(Await.PATIENCE)).isNull();
    }

    @SuppressWarnings("unchecked")
    private static <T extends Throwable> RuntimeException sneaky(Class<? extends Throwable> type) throws T {
        try {
            throw (T) type.getConstructor().newInstance();
        } catch (ReflectiveOperationException impossible) {
            throw new IllegalStateException(impossible);
        }
    }

    /** As {@code management.observations.enable.redislock=false} does. */
    @Test
    void workIsShownBelowTheCallerWhenLocksAreNotObserved() {
        registry.observationConfig().observationPredicate((name, context) -> !name.startsWith("redislock"));
        Observation request = Observation.start("request", registry);

        locks.withLock(key, lock -> observedWork("payment"))
                .contextWrite(context -> context.put(ObservationThreadLocalAccessor.KEY, request))
                .block(Await.PATIENCE);

        assertThat(ended).containsExactly("request > payment");
    }
}
