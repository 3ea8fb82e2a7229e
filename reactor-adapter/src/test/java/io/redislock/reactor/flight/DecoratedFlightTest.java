package io.redislock.reactor.flight;

import static io.redislock.reactor.flight.CallOutcomes.failureOf;
import static io.redislock.reactor.flight.ControlledCacheEntry.KEY;
import static org.assertj.core.api.Assertions.assertThat;

import io.micrometer.observation.ObservationRegistry;
import io.redislock.LocalHold;
import io.redislock.LockOptions;
import io.redislock.reactor.ForwardingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.flight.SingleFlight;
import io.redislock.reactor.micrometer.ObservedLocks;
import io.redislock.reactor.support.VirtualLocks;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;

class DecoratedFlightTest {

    private final VirtualLocks virtual = new VirtualLocks();
    private final ReactiveRedisLocks locks = virtual.locks;
    private final ControlledCacheEntry entry = new ControlledCacheEntry();
    private final List<String> observed = new ArrayList<>();
    private final ObservationRegistry registry = ObservationRegistry.create();

    @BeforeEach
    void observe() {
        registry.observationConfig().observationHandler(context -> observed.add(context.getName()));
    }

    @AfterEach
    void close() {
        virtual.close();
    }

    @Test
    void fatalErrorOfAWrapperEndsTheFlight() {
        Error fatal = new NoClassDefFoundError();
        AtomicBoolean broken = new AtomicBoolean(true);
        Mono<String> call = SingleFlight.putDecoratorHooksInContext(entry.call(locks),
                acquisition -> acquisition.doFirst(() -> {
            if (broken.getAndSet(false)) {
                throw fatal;
            }
        }), context -> context);
        entry.result.tryEmitValue("built");

        assertThat(failureOf(call.toFuture())).isSameAs(fatal);

        assertThat(call.toFuture()).isCompletedWithValue("built");
    }

    @Test
    void observedDecoratorTakesItsTenantFromTheCallingThread() {
        ThreadLocal<String> tenant = ThreadLocal.withInitial(() -> "acme");
        ReactiveRedisLocks outer = new ObservedLocks(new Prefixing(locks) {
            @Override
            public <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
                    Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
                return locks.singleFlight(tenant.get() + ":" + key, options, lookup, compute);
            }
        }, registry);
        Mono<String> call = entry.call(outer);
        tenant.set(null);

        call.subscribe();

        assertThat(locks.inUse().held()).extracting(LocalHold::key).containsExactly("acme:" + KEY);
        assertThat(observed).containsExactly("redislock.wait", "redislock.lease");
    }

    @Test
    void operatorAroundTheCallLeavesItSharedAndObserved() {
        ReactiveRedisLocks outer = new ObservedLocks(new Prefixing(locks) {
            @Override
            public <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
                    Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
                return locks.singleFlight(key, options, lookup, compute).checkpoint("as an agent would");
            }
        }, registry);
        List<CompletableFuture<String>> calls = List.of(entry.get(outer), entry.get(outer), entry.get(outer));

        entry.result.tryEmitError(new IllegalStateException("failed"));

        assertThat(calls).allSatisfy(call -> assertThat(failureOf(call)).hasMessage("failed"));
        assertThat(entry.builds).hasValue(1);
        assertThat(observed).containsExactly("redislock.wait", "redislock.lease");
    }

    @Test
    void callInsideTheComputationDoesNotInheritTheWrapper() {
        entry.result.tryEmitValue("built");

        assertThat(new ObservedLocks(locks, registry).singleFlight("outer", Mono.empty(), lock -> entry.call(locks))
                .toFuture()).isCompletedWithValue("built");
        assertThat(observed).containsExactly("redislock.wait", "redislock.lease");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void observedFlightIsOneWaitAndOneLease(boolean overADecorator) {
        ReactiveRedisLocks outer = new ObservedLocks(overADecorator ? new Prefixing(locks) : locks, registry);

        List<CompletableFuture<String>> calls = List.of(entry.get(outer), entry.get(outer), entry.get(outer));
        assertThat(virtual.store.value(overADecorator ? "tenant:" + KEY : KEY)).isPresent();
        entry.result.tryEmitValue("built");

        assertThat(calls).allSatisfy(call -> assertThat(call).isCompletedWithValue("built"));
        assertThat(observed).containsExactly("redislock.wait", "redislock.lease");
    }

    private static class Prefixing extends ForwardingLocks {

        Prefixing(ReactiveRedisLocks locks) {
            super(locks);
        }

        @Override
        public <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
                Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
            return delegate().singleFlight("tenant:" + key, options, lookup, compute);
        }
    }
}
