package io.redislock.reactor.internal.work;

import io.redislock.LockOptions;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.thread.CallingThread;
import io.redislock.reactor.internal.thread.EventLoopBudget;
import java.util.Objects;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;
import reactor.util.context.Context;

/**
 * One call of {@code BlockingLocks}. Its thread waits for the lock, takes the function through the
 * {@link WorkProtocol}, and waits for the release.
 *
 * <p>The function is not part of any pipeline, so a decorator can neither move it to another thread nor repeat it.
 * The waits use semaphores, because a thread of a {@code ForkJoinPool} that waits for a {@code CompletableFuture} runs
 * other tasks meanwhile.
 */
public final class CallingThreadWork<T extends @Nullable Object> {

    /** The application's function, or an adapter around it. */
    @FunctionalInterface
    public interface Body<T extends @Nullable Object> {

        T call(RedisLock lock) throws Throwable;
    }

    private record Result<T extends @Nullable Object>(T value) {
    }

    private final Body<T> function;
    private final Context context = captureContext();
    private final WorkScope scope = new WorkScope(context);
    private final Semaphore releasedOrLost = new Semaphore(0);
    /** A loss, or an error of a decorated lock. */
    private volatile @Nullable Throwable lockFailure;
    private @Nullable Result<T> result;
    private @Nullable Throwable failure;

    private CallingThreadWork(Body<T> function) {
        this.function = function;
    }

    /**
     * Throws the function's checked exceptions without declaring them.
     *
     * @param acquisition receives the calling thread, which runs tasks for as long as it waits for the lock
     */
    public static <T extends @Nullable Object> T run(Function<Executor, Mono<RedisLock>> acquisition,
            LockOptions options, Body<T> function) {
        if (Schedulers.isInNonBlockingThread() || EventLoopBudget.isOnEventLoop()) {
            throw new IllegalStateException("BlockingLocks cannot be used on the thread "
                    + Thread.currentThread().getName() + ", which must not block. In a pipeline, use withLock or "
                    + "withLockCallable of ReactiveRedisLocks");
        }
        return CallingThread.reserveDuring(() ->
                new CallingThreadWork<>(function).acquireCallAndRelease(acquisition, options));
    }

    /** Gives decorators and spans the caller's registered thread-locals. The {@code Mono} completes at once. */
    private static Context captureContext() {
        Context captured = Objects.requireNonNull(
                Mono.deferContextual(Mono::just).contextCapture().map(Context::of).block());
        BlockingWorkThreadMarker outer = BlockingWorkThreadMarker.current();
        return CallingThread.markAsAwaited(
                outer == null ? captured : captured.put(BlockingWorkThreadMarker.class, outer));
    }

    private T acquireCallAndRelease(Function<Executor, Mono<RedisLock>> acquisition, LockOptions options) {
        SingleLockGuard lock =
                new SingleLockGuard(AwaitedLock.acquire(acquisition, scope.contextForAcquisition(context)));
        WorkProtocol steps = new WorkProtocol(scope, lock, options, context);
        steps.begin(() -> false, this::stopWaiting);
        WorkEnd succeeded = null;
        try {
            callUntilLost(steps, lock);
            succeeded = failure == null ? WorkEnd.ON_ALL_THREADS : null;
        } finally {
            steps.end(succeeded);
        }
        releasedOrLost.acquireUninterruptibly();
        Throwable thrown = steps.conclude(failure, lockFailure);
        if (thrown != null) {
            throw CallingThreadWork.<RuntimeException>rethrow(thrown);
        }
        return Objects.requireNonNull(result, "called").value();
    }

    private void callUntilLost(WorkProtocol steps, SingleLockGuard lock) {
        Disposable running = scope.deferRelease(() -> lock.loss().isPresent());
        FunctionInterrupter interrupter = FunctionInterrupter.begin();
        boolean called = false;
        try {
            steps.markInUseAndWatch(loss -> {
                stopWaiting(loss);
                scope.cancelWork(interrupter::interrupt);
            });
            steps.requireHeld();
            called = true;
            result = callWithThreadMarked(lock.handle());
        } catch (Throwable thrown) {
            failure = thrown;
        } finally {
            interrupter.end();
            running.dispose();
        }
        if (called) {
            // The function may have noticed a loss that is not announced yet.
            Throwable loss = lock.errorIfLost();
            failure = combine(failure, loss == null ? lockFailure : loss);
        }
    }

    private @Nullable Result<T> callWithThreadMarked(RedisLock lock) throws Exception {
        // This thread may belong to that scheduler, so nested calls must not queue there.
        Scheduler occupied = Objects.requireNonNullElseGet(scope.blockingScheduler(), Schedulers::boundedElastic);
        int level = BlockingWorkThreadMarker.chooseNestingLevel(context);
        return BlockingWorkThreadMarker.callWithThreadMarked(scope, occupied, level, context, () -> {
            try {
                T value = function.call(lock);
                UnfinishedResults.checkResultOfBlockingFunction(value, scope);
                return new Result<>(value);
            } catch (Throwable thrown) {
                throw CallingThreadWork.<RuntimeException>rethrow(thrown);
            }
        });
    }

    /** After a loss, the function's exception is probably its reaction to the interrupt. */
    private static @Nullable Throwable combine(@Nullable Throwable ofFunction, @Nullable Throwable loss) {
        if (ofFunction == null || loss == null) {
            return ofFunction == null ? loss : ofFunction;
        } else if (ofFunction instanceof Error) {
            ofFunction.addSuppressed(loss);
            return ofFunction;
        }
        loss.addSuppressed(ofFunction);
        return loss;
    }

    private void stopWaiting(@Nullable Throwable error) {
        if (error != null) {
            lockFailure = error;
        }
        releasedOrLost.release();
    }

    @SuppressWarnings("unchecked")
    private static <E extends Throwable> RuntimeException rethrow(Throwable thrown) throws E {
        throw (E) thrown;
    }
}
