package io.redislock.reactor.internal.work;

import io.redislock.reactor.RedisLock;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.Exceptions;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/** Waits for a lock as {@code block()} does, but releases one that races with an interrupt instead of dropping it. */
final class AwaitedLock implements CoreSubscriber<RedisLock> {

    private final Context context;
    private final Disposable.Swap wait = Disposables.swap();
    private final Semaphore signalled = new Semaphore(0);
    private final AtomicReference<@Nullable RedisLock> granted = new AtomicReference<>();
    private volatile @Nullable Throwable failure;

    private AwaitedLock(Context context) {
        this.context = context;
    }

    static RedisLock acquire(Mono<RedisLock> acquisition, Context context) {
        AwaitedLock awaited = new AwaitedLock(context);
        if (!Thread.currentThread().isInterrupted()) {
            acquisition.subscribe(awaited);
        }
        return awaited.await();
    }

    private RedisLock await() {
        try {
            signalled.acquire();
        } catch (InterruptedException interrupt) {
            wait.dispose();
            releaseUnused();
            Thread.currentThread().interrupt();
            throw Exceptions.propagate(interrupt);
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
