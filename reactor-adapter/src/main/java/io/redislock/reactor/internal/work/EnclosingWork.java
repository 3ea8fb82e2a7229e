package io.redislock.reactor.internal.work;

import io.redislock.LockLostException;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** A call's scope, as seen by what runs under its lock: a transaction, a coroutine or a request. */
public interface EnclosingWork {

    /**
     * Delays the release of this call's lock, and of the locks of all enclosing calls, until the returned
     * {@code Disposable} is disposed. Skips any lock under which nothing is running any more.
     */
    Disposable deferRelease();

    /**
     * Like {@link #deferRelease()}, but also registers the activity with this scope and all outer ones. If a lock is
     * revoked, the library deletes its key only after the registered activities have stopped.
     */
    Disposable deferRelease(ActivityAwaitedAfterCancel activity);

    /** Returns {@code null} before the work has begun and after all of it has ended. */
    @Nullable LockProtectingWork protectingLock();

    /** Returns the default expiry if no lock has been acquired yet, or if the call's work has ended. */
    Duration expiryOptionOfLastLock();

    TimeSource time();

    boolean isNested();

    @Nullable EnclosingWork outer();

    /** Returns a {@code Mono} that completes when all of the work has ended, or at once if nothing is running. */
    Mono<Void> whenEnded();

    /** The result is always false for the work of an elected leader, because that work never ends by itself. */
    boolean isRunningWithFinishOnCancel();

    /**
     * Returns false if this work or any around it ignores a cancel itself, or has already let go of its lock after one.
     */
    boolean allowsReprieve();

    /** Emits the losses of this call's locks, and of those around it. */
    Flux<LockLostException> lockLosses();

    /** Completes when the caller of finishing work cancels, before that caller goes on. */
    Mono<Void> whenCancelIgnored();

    /** Whether this work, or any around it, is running and was not cancelled. */
    boolean doesAnyWorkGoOn();
}
