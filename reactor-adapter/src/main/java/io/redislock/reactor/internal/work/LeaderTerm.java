package io.redislock.reactor.internal.work;

import io.redislock.reactor.internal.time.TimeSource;
import reactor.core.publisher.Mono;

/** A call's scope, as seen by a leader election. */
public interface LeaderTerm {

    /**
     * Marks the work as an elected leader's, which is not expected to end by itself. Call this before requesting the
     * lock.
     */
    void markAsLeaderTerm();

    /** Nested calls are admitted for longer than others, because the drain lets running work finish. */
    boolean isRejectedByShutdown();

    boolean wasRequestedWhileClosing();

    /** Returns a {@code Mono} that completes when the count reaches zero, or at once if nothing is running. */
    Mono<Void> whenEnded();

    /** Returns a {@code Mono} that completes when the lock is lost or released, or at once if nothing is running. */
    Mono<Void> whenLockEnded();

    TimeSource time();
}
