package io.redislock.reactor.flight;

import static io.redislock.RedisLockException.busy;
import static io.redislock.RedisLockException.unavailable;
import static io.redislock.reactor.flight.CallOutcomes.failureOf;
import static io.redislock.reactor.flight.ControlledCacheEntry.KEY;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockLostException;
import io.redislock.LockNotAcquiredException;
import io.redislock.reactor.support.VirtualLocks;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** What the callers of one flight get when it fails. */
class FlightErrorsTest {

    private final VirtualLocks virtual = new VirtualLocks();
    private final ControlledCacheEntry entry = new ControlledCacheEntry();

    @AfterEach
    void close() {
        virtual.close();
    }

    @Test
    void eachCallerGetsItsOwnLoss() {
        assertThat(errorsAfter(() -> virtual.locks.revoke(KEY).subscribe())).doesNotHaveDuplicates()
                .allMatch(failure -> failure instanceof LockLostException lost && lost.isRevoked());
    }

    @Test
    void eachCallerGetsItsOwnRefusal() {
        virtual.store.put(KEY, "another", null);

        assertThat(errorsAfter(() -> virtual.locks.close().subscribe())).doesNotHaveDuplicates()
                .allMatch(unavailable());
    }

    @Test
    void busyLockInsideTheComputationIsNoCallersOwn() {
        Throwable inner = new LockNotAcquiredException("inner", 1, Duration.ZERO, null, null);

        assertThat(errorsAfter(() -> entry.result.tryEmitError(inner))).containsOnly(inner).noneMatch(busy());
    }

    @Test
    void errorOfTheComputationStaysAsItIs() {
        Throwable own = new IOException();

        assertThat(errorsAfter(() -> entry.result.tryEmitError(own))).containsOnly(own);
    }

    @Test
    void cancellationOfTheComputationCancelsNoOtherCaller() {
        Throwable cancellation = new CancellationException();
        CompletableFuture<String> first = entry.get(virtual.locks);

        assertThat(errorsAfter(() -> entry.result.tryEmitError(cancellation))).allSatisfy(failure ->
                assertThat(failure).isExactlyInstanceOf(IllegalStateException.class).hasCause(cancellation));
        assertThat(first).isCancelled();
    }

    private List<Throwable> errorsAfter(Runnable event) {
        List<CompletableFuture<String>> calls = Stream.generate(() -> entry.get(virtual.locks)).limit(4).toList();
        event.run();
        virtual.pass(Duration.ofSeconds(1));
        return calls.stream().map(call -> failureOf(call)).toList();
    }
}
