package io.redislock.reactor.internal.work;

import io.redislock.reactor.RedisLock;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.Exceptions;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/**
 * Waits for a lock as {@code block()} does, but releases one that races with an interrupt instead of dropping it.
 *
 * <p>The waiting thread also makes the requests of a call with several keys. A decorator that adds a thread-local
 * tenant to each key would otherwise lock the wrong ones.
 */
final class AwaitedLock implements CoreSubscriber<RedisLock>, Executor {

    private final Context context;
    private final Disposable.Swap wait = Disposables.swap();
    private final Queue<Runnable> requests = new ConcurrentLinkedQueue<>();
    /** Gets a permit for each request, and for the outcome. */
    private final Semaphore signalled = new Semaphore(0);
    private final AtomicReference<@Nullable RedisLock> granted = new AtomicReference<>();
    private volatile @Nullable Throwable failure;

    private AwaitedLock(Context context) {
        this.context = context;
    }

    static RedisLock acquire(Function<Executor, Mono<RedisLock>> acquisition, Context context) {
        AwaitedLock awaited = new AwaitedLock(context);
        if (!Thread.currentThread().isInterrupted()) {
            acquisition.apply(awaited).subscribe(awaited);
        }
        return awaited.await();
    }

    private RedisLock await() {
        try {
            signalled.acquire();
            for (Runnable request = requests.poll(); request != null; request = requests.poll()) {
                request.run();
                signalled.acquire();
            }
        } catch (InterruptedException | RuntimeException | Error aborted) {
            wait.dispose();
            releaseUnused();
            if (aborted instanceof InterruptedException) {
                Thread.currentThread().interrupt();
            }
            throw Exceptions.propagate(aborted);
        }
        RedisLock lock = granted.get();
        if (lock != null) {
            return lock;
        }
        Throwable error = failure;
        if (error == null) {
            throw new IllegalStateException("The work was not called, because acquireOrFail completed without a lock");
        }
        RuntimeException thrown = Exceptions.propagate(error);
        // The error arose on another thread, so its own stack trace does not show the caller.
        thrown.addSuppressed(new Exception("The lock was requested here"));
        throw thrown;
    }

    private void releaseUnused() {
        RedisLock lock = granted.getAndSet(null);
        if (lock != null) {
            lock.release().contextWrite(context).subscribe();
        }
    }

    @Override
    public void execute(Runnable request) {
        requests.add(request);
        signalled.release();
    }

    @Override
    public void onSubscribe(Subscription subscription) {
        if (wait.replace(subscription::cancel)) {
            subscription.request(Long.MAX_VALUE);
        }
    }

    @Override
    public void onNext(RedisLock lock) {
        granted.set(lock);
        if (wait.isDisposed()) {
            releaseUnused();
        }
        signalled.release();
    }

    @Override
    public void onError(Throwable error) {
        failure = error;
        signalled.release();
    }

    @Override
    public void onComplete() {
        signalled.release();
    }

    @Override
    public Context currentContext() {
        return context;
    }
}
