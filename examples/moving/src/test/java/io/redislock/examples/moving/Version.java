package io.redislock.examples.moving;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.Stream;

import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** An instance of an application at one stage of a migration: how it runs work under its lock. */
interface Version {

    /** Emits whether the work, which blocks, has run. */
    Mono<Boolean> call(Duration wait, Runnable work);

    /** Old code that blocks on a lock of another library. */
    static Version blockingOn(Supplier<Lock> locks) {
        return (wait, work) -> blocking(() -> {
            Lock lock = locks.get();
            if (!lock.tryLock(wait.toMillis(), TimeUnit.MILLISECONDS)) {
                return false;
            }
            return run(work, lock::unlock);
        });
    }

    /** The last stage, with this library alone. */
    static Version migrated(ReactiveRedisLocks locks, List<String> keys, LockOptions kind) {
        return (wait, work) -> locks.withLocks(keys, waiting(kind, wait).finishOnCancel(), held -> async(work))
                .onErrorReturn(LockNotAcquiredException.class, false);
    }

    /** This old code after the first of two deployments. */
    default Version wrapped(ReactiveRedisLocks locks, List<String> keys, LockOptions kind) {
        return (wait, work) -> new BothLocks(locks).withBothLocks(keys, waiting(kind, wait), call(wait, work))
                .onErrorReturn(LockNotAcquiredException.class, false);
    }

    /** This old code, whose callers never cancel it. What it does if they do is not a matter of the migration. */
    default Version uncancelled() {
        return (wait, work) -> call(wait, work).cache();
    }

    /** Each of the two holds the lock in turn, once with a caller that disconnects and once with work that fails. */
    static void assertExclusion(Version one, Version other, int permits) {
        assertExclusion(one, other, permits, () -> true);
    }

    /** The same, with holders that release only when the rival can be woken. */
    static void assertExclusion(Version one, Version other, int permits, BooleanSupplier canBeWoken) {
        for (boolean fails : new boolean[] {false, true}) {
            assertNoUpdateIsLost(one, other, permits, fails, canBeWoken);
            assertNoUpdateIsLost(other, one, permits, fails, canBeWoken);
        }
    }

    private static void assertNoUpdateIsLost(Version holder, Version rival, int permits, boolean fails,
            BooleanSupplier canBeWoken) {
        AtomicInteger stock = new AtomicInteger();
        AtomicInteger begun = new AtomicInteger();
        CompletableFuture<Void> write = new CompletableFuture<>();
        CompletableFuture<Void> end = new CompletableFuture<>();
        CompletableFuture<Throwable> reported = new CompletableFuture<>();
        RuntimeException declined = new IllegalStateException("declined");
        try {
            List<CompletableFuture<Boolean>> otherPermits = Stream.generate(() -> holder.call(Await.PATIENCE, () -> {
                begun.incrementAndGet();
                end.join();
            }).toFuture()).limit(permits - 1).toList();
            Disposable caller = holder.call(Await.PATIENCE, () -> {
                int read = stock.get();
                begun.incrementAndGet();
                write.join(); // like a request in flight, it ignores interrupts
                stock.set(read + 1);
                if (fails) {
                    throw declined;
                }
            }).subscribe(null, reported::complete);
            Await.until("the holders work", () -> begun.get() == permits);
            if (!fails) {
                caller.dispose();
            }

            assertThat(rival.call(Duration.ZERO, () -> { }).block(Await.PATIENCE)).as("ran beside it").isFalse();
            // It would wait for longer than the test does, so a missed wake-up shows.
            CompletableFuture<Boolean> next = rival.call(Duration.ofMinutes(5), stock::incrementAndGet).toFuture();
            assertThat(Await.within(Duration.ofMillis(15), next::isDone)).as("did not wait").isFalse();
            Await.until("the rival can be woken", canBeWoken);
            write.complete(null);

            assertThat(next).succeedsWithin(Await.PATIENCE).isEqualTo(true);
            assertThat(stock).hasValue(2);
            if (fails) {
                assertThat(reported).succeedsWithin(Await.PATIENCE).isSameAs(declined);
            }
            end.complete(null);
            otherPermits.forEach(call -> assertThat(call).succeedsWithin(Await.PATIENCE));
        } finally {
            write.complete(null);
            end.complete(null);
        }
    }

    static Mono<Boolean> async(Runnable work) {
        return blocking(() -> run(work, () -> { }));
    }

    static Mono<Boolean> blocking(Callable<Boolean> code) {
        return Mono.fromCallable(code).subscribeOn(Schedulers.boundedElastic());
    }

    static boolean run(Runnable work, Runnable unlock) {
        try {
            work.run();
            return true;
        } finally {
            unlock.run();
        }
    }

    private static LockOptions waiting(LockOptions kind, Duration wait) {
        return wait.isZero() ? kind.noWait() : kind.waitAtMost(wait);
    }
}
