package io.redislock.reactor.flight;

import static io.redislock.reactor.flight.CallOutcomes.failureOf;
import static io.redislock.reactor.flight.ControlledCacheEntry.KEY;
import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatNullPointerException;

import io.redislock.LockLostException;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.Context;

class SingleFlightTest {

    private final VirtualLocks virtual = new VirtualLocks();
    private final ReactiveRedisLocks locks = virtual.locks;
    private final ControlledCacheEntry entry = new ControlledCacheEntry();

    @AfterEach
    void close() {
        virtual.close();
    }

    @Test
    void hitSendsNoCommand() {
        entry.stored.set("cached");

        assertThat(entry.get(locks)).isCompletedWithValue("cached");
        assertThat(virtual.store.commands()).isZero();
    }

    @Test
    void callersShareOneGrantAndTheFirstCallersFunctionsAndContext() {
        CompletableFuture<String> first = locks.<String>singleFlight(KEY, Mono.empty(),
                        lock -> Mono.deferContextual(context -> entry.build(lock).map(v -> v + context.get("user"))))
                .contextWrite(Context.of("user", " for anna")).toFuture();
        CompletableFuture<String> second = locks.<String>singleFlight(KEY, Mono.empty(), lock -> Mono.just("other"))
                .transformDeferredContextual((call, context) -> call.map(v -> v + context.get("user")))
                .contextWrite(Context.of("user", ", read by ben")).toFuture();

        entry.result.tryEmitValue("built");

        assertThat(first).isCompletedWithValue("built for anna");
        assertThat(second).isCompletedWithValue("built for anna, read by ben");
        assertThat(virtual.store.acquisitions()).isOne();
        assertThat(virtual.store.value(KEY)).isEmpty();
    }

    @Test
    void flightHasTheFirstCallersLeaseOptions() {
        entry.get(locks, locks.defaults().expiry(ofSeconds(3)).noRenewal());
        CompletableFuture<String> joined = entry.get(locks, locks.defaults().expiry(ofSeconds(60)));

        virtual.pass(ofSeconds(3));

        assertThat(failureOf(joined)).isInstanceOf(LockLostException.class);
    }

    @Test
    void valueThatAnotherInstanceHasStoredIsNotComputed() {
        virtual.store.put(KEY, "another", ofSeconds(1));
        List<CompletableFuture<String>> calls = List.of(entry.get(locks), entry.get(locks));
        entry.stored.set("theirs");

        virtual.pass(ofSeconds(2));

        assertThat(calls).allSatisfy(call -> assertThat(call).isCompletedWithValue("theirs"));
        assertThat(entry.builds).hasValue(0);
        assertThat(entry.lookups).hasValue(3);
    }

    @Test
    void emptinessIsSharedAndNotKept() {
        List<CompletableFuture<String>> calls = List.of(entry.get(locks), entry.get(locks));

        entry.result.tryEmitEmpty();

        assertThat(calls).allSatisfy(call -> assertThat(call).isCompletedWithValue(null));
        assertThat(entry.builds).hasValue(1);
        assertThat(entry.get(locks)).isCompletedWithValue(null);
        assertThat(entry.builds).hasValue(2);
    }

    @Test
    void errorIsSharedEvenIfItIsThatOfABusyInnerLock() {
        Exception busy = new LockNotAcquiredException(KEY, 1, Duration.ZERO, null, null);
        List<CompletableFuture<String>> calls = List.of(entry.get(locks), entry.get(locks));

        entry.result.tryEmitError(busy);

        assertThat(calls).allSatisfy(call -> assertThat(failureOf(call)).isSameAs(busy));
        assertThat(entry.builds).hasValue(1);
    }

    @Test
    void fatalErrorOfTheFunctionReachesAllCallers() {
        Error fatal = new NoClassDefFoundError();
        Mono<String> call = locks.singleFlight(KEY, Mono.delay(ofSeconds(1)).then(entry.lookup), lock -> {
            throw fatal;
        });
        List<CompletableFuture<String>> calls = List.of(call.toFuture(), call.toFuture());

        virtual.pass(ofSeconds(2));

        assertThat(calls).allSatisfy(failed -> assertThat(failureOf(failed)).isSameAs(fatal));
        assertThat(virtual.store.value(KEY)).isEmpty();
    }

    @Test
    void nobodyJoinsWhileTheLockIsReleased() {
        CompletableFuture<String> first = entry.get(locks);
        virtual.store.latency(Duration.ofMillis(100));
        entry.result.tryEmitValue("old");
        assertThat(first).isNotDone();

        CompletableFuture<String> late = locks.<String>singleFlight(KEY, Mono.empty(), lock -> Mono.just("new"))
                .toFuture();
        virtual.pass(ofSeconds(1));

        assertThat(first).isCompletedWithValue("old");
        assertThat(late).isCompletedWithValue("new");
    }

    @Test
    void failedLookupOfACallerIsItsOwnAndThatOfTheFlightIsShared() {
        Exception down = new IllegalStateException("cache is down");
        virtual.store.put(KEY, "another", ofSeconds(1));
        Mono<String> failsLater = entry.lookup.filter(found -> false)
                .switchIfEmpty(Mono.defer(() -> entry.lookups.get() > 2 ? Mono.error(down) : Mono.empty()));
        List<CompletableFuture<String>> calls =
                List.of(locks.singleFlight(KEY, failsLater, entry::build).toFuture(), entry.get(locks));

        assertThat(failureOf(locks.singleFlight(KEY, Mono.error(down), entry::build).toFuture())).isSameAs(down);
        assertThat(calls).noneMatch(CompletableFuture::isDone);
        virtual.pass(ofSeconds(2));

        assertThat(calls).allSatisfy(call -> assertThat(failureOf(call)).isSameAs(down));
        assertThat(entry.builds).hasValue(0);
    }

    @Test
    void lossOfTheFlightsLockCancelsTheComputationAndFailsAll() {
        List<CompletableFuture<String>> calls = List.of(entry.get(locks), entry.get(locks));

        locks.revoke(KEY).subscribe();

        assertThat(calls).allSatisfy(call -> assertThat(failureOf(call)).isInstanceOf(LockLostException.class));
        assertThat(entry.cancelledBuilds).hasValue(1);
    }

    @Test
    void nobodyJoinsAFlightThatHasLostItsLock() {
        CompletableFuture<String> first = entry.get(locks, locks.defaults().expiry(ofSeconds(1)));
        virtual.store.latency(Duration.ofMillis(100));
        locks.revoke(KEY).subscribe();
        assertThat(first).isNotDone();

        CompletableFuture<String> late = entry.get(locks);
        entry.result.tryEmitValue("built");
        virtual.pass(ofSeconds(5));

        assertThat(failureOf(first)).isInstanceOf(LockLostException.class);
        assertThat(late).isCompletedWithValue("built");
    }

    @Test
    void callerThatExpectsAnotherTypeFailsAlone() {
        CompletableFuture<String> first = entry.get(locks);
        CompletableFuture<Integer> wrong = locks.<Integer>singleFlight(KEY, Mono.empty(), lock -> Mono.just(1))
                .map(number -> number + 1).toFuture();
        CompletableFuture<String> third = entry.get(locks);

        entry.result.tryEmitValue("built");

        assertThat(failureOf(wrong)).isInstanceOf(ClassCastException.class);
        assertThat(List.of(first, third)).allSatisfy(call -> assertThat(call).isCompletedWithValue("built"));
    }

    @Test
    void instancesWithDifferentPrefixesShareNothing() {
        entry.get(virtual.configured(builder -> builder.keyPrefix("a:")));
        entry.get(virtual.configured(builder -> builder.keyPrefix("b:")));

        assertThat(entry.builds).hasValue(2);
        assertThat(virtual.store.value("a:" + KEY)).isPresent();
    }

    @Test
    void computationThatRequestsItsOwnKeyFailsAtOnce() {
        assertThat(failureOf(locks.singleFlight(KEY, entry.lookup, lock -> entry.call(locks)).toFuture()))
                .isInstanceOf(IllegalStateException.class).hasMessageContaining(KEY);
        assertThat(failureOf(locks.singleFlight(KEY, entry.lookup,
                lock -> locks.singleFlight("part", entry.lookup, part -> entry.call(locks))).toFuture()))
                .isInstanceOf(IllegalStateException.class).hasMessageContaining(KEY);
    }

    @Test
    void workThatHoldsTheKeyFailsAtOnceAndAlone() {
        Sinks.Empty<Void> asks = Sinks.empty();
        CompletableFuture<String> holder = locks.withLock(KEY, lock -> asks.asMono().then(entry.call(locks)))
                .toFuture();
        CompletableFuture<String> other = entry.get(locks);

        asks.tryEmitEmpty();
        entry.result.tryEmitValue("built");

        assertThat(failureOf(holder)).isInstanceOf(IllegalStateException.class);
        assertThat(other).isCompletedWithValue("built");
    }

    @Test
    void badArgumentsAreRejectedByTheCall() {
        LockOptions options = locks.defaults();
        for (LockOptions several : List.of(options.permits(1), options.readLock(), options.reentrant())) {
            assertThatIllegalArgumentException()
                    .isThrownBy(() -> locks.singleFlight(KEY, several, entry.lookup, entry::build));
        }
        assertThatIllegalArgumentException().isThrownBy(() -> entry.call(virtual.locksWith(options.reentrant())));
        assertThatIllegalArgumentException().isThrownBy(() -> locks.singleFlight("", entry.lookup, entry::build));
        assertThatNullPointerException().isThrownBy(() -> locks.singleFlight(KEY, null, entry::build));
        assertThatNullPointerException().isThrownBy(() -> locks.singleFlight(KEY, entry.lookup, null));
    }
}
