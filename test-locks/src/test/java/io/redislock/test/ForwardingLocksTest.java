package io.redislock.test;

import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNullPointerException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Named.named;

import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ForwardingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.test.StepVerifier;

class ForwardingLocksTest {

    private static final String KEY = "order:7";
    private static final Mono<String> WORK = Mono.just("done");

    private final InMemoryLocks inner = new InMemoryLocks(LockOptions.defaults().fenced());
    private final List<String> acquiredNames = new ArrayList<>();
    private final ReactiveRedisLocks decorated = new NamedByPrefix(new ForwardingLocks(inner) {
        @Override
        public <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
                Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
            return delegate().singleFlight(key, options, lookup, compute);
        }

        @Override
        public Mono<RedisLock> acquireOrFail(String key, LockOptions options) {
            return super.acquireOrFail(key, options).doOnNext(lock -> acquiredNames.add(options.name()));
        }
    });

    @AfterEach
    void close() {
        inner.close().block();
    }

    static Stream<Named<Function<ReactiveRedisLocks, Mono<String>>>> scopedCalls() {
        return Stream.of(
                named("withLock", locks -> locks.withLock(KEY, lock -> WORK)),
                named("withLocks", locks -> locks.withLocks(List.of(KEY), held -> WORK)),
                named("withLockCallable", locks -> locks.withLockCallable(KEY, lock -> "done")),
                named("whileLeader", locks -> locks.whileLeader(KEY, lock -> WORK).next()));
    }

    @ParameterizedTest
    @MethodSource("scopedCalls")
    void scopedCallAcquiresThroughTheOverride(Function<ReactiveRedisLocks, Mono<String>> call) {
        assertThat(call.apply(decorated).block()).isEqualTo("done");
        assertThat(acquiredNames).containsExactly("orders");
    }

    @Test
    void heldLockHasTheDelegatesDefaultsAndCanBeInspectedAndRevoked() {
        RedisLock lock = decorated.acquire(KEY).block();

        assertThat(decorated.holds()).singleElement().satisfies(hold -> assertThat(hold.fencingToken()).isPresent());
        assertThat(decorated.inUse().held()).hasSize(1);
        assertThat(decorated.inspect(KEY).block().holders()).hasSize(1);
        assertThat(decorated.revoke(KEY).block()).isTrue();
        assertThat(lock.isRevoked()).isTrue();
    }

    @Test
    void commandsReachTheDelegate() {
        assertThat(decorated.take(KEY, "mine", ofSeconds(300)).block()).isTrue();
        assertThat(decorated.extend(KEY, "mine", ofSeconds(600)).block()).isTrue();
        assertThat(decorated.query(KEY).block()).isEqualTo("mine");
        assertThat(decorated.release(KEY, "mine").block()).isTrue();
        assertThat(inner.query(KEY).block()).isNull();
    }

    @Test
    void healthIsThatOfTheDelegate() {
        inner.makeUnavailable();
        StepVerifier.create(decorated.acquire(KEY, decorated.defaults().noWait()))
                .verifyError(LockUnavailableException.class);

        assertThat(decorated.lastOutage()).isPresent();
        assertThat(decorated.notifications()).isEqualTo(inner.notifications());
    }

    @Test
    void callersOfTheManualsDecoratorShareOneFailingLoad() {
        ReactiveRedisLocks locks = new NamedByPrefix(inner);
        LockOptions patient = locks.defaults().waitAtMost(ofSeconds(300));
        AtomicInteger loads = new AtomicInteger();
        Sinks.One<String> load = Sinks.one();
        Mono<String> call = locks.singleFlight(KEY, patient, Mono.empty(), lock -> {
            loads.incrementAndGet();
            return load.asMono();
        });
        List<CompletableFuture<String>> calls = Stream.generate(call::toFuture).limit(50).toList();

        load.tryEmitError(new IllegalStateException("the source is down"));

        calls.forEach(result -> assertThatThrownBy(result::join).hasRootCauseMessage("the source is down"));
        assertThat(loads).hasValue(1);
    }

    @Test
    void closingClosesTheDelegate() {
        decorated.close().block();

        StepVerifier.create(inner.acquire(KEY)).verifyError(LockUnavailableException.class);
    }

    @Test
    void delegateIsRequired() {
        assertThatNullPointerException().isThrownBy(() -> new NamedByPrefix(null)).withMessage("locks");
    }

    // snippet: decorator
    class NamedByPrefix extends ForwardingLocks {

        NamedByPrefix(ReactiveRedisLocks locks) {
            super(locks);
        }

        @Override
        public Mono<RedisLock> acquire(String key, LockOptions options) {
            return super.acquire(key, named(key, options));
        }

        @Override
        public Mono<RedisLock> acquireOrFail(String key, LockOptions options) {
            return super.acquireOrFail(key, named(key, options));
        }

        @Override
        public <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
                Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
            return delegate().singleFlight(key, named(key, options), lookup, compute);
        }

        private LockOptions named(String key, LockOptions options) {
            return key.startsWith("order:") ? options.name("orders") : options;
        }
    }
    // end
}
