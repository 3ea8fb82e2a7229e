package io.redislock.reactor.internal.work;

import io.redislock.LockLostException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * Tracks what a cancel does not stop at once inside a transaction or a locked call, at any depth: coroutines and
 * {@link FinishingWork}. Both use the transaction's connection, so the transaction must not end before them.
 *
 * <p>A commit awaits only cancelled finishing work. Any other entry then belongs to a job that the transaction has
 * started without awaiting it. A rollback also awaits every coroutine, and finishing work whose cancel may still be on
 * its way.
 */
public final class WorkTracker {

    private final Set<Entry> entries = Collections.synchronizedSet(new LinkedHashSet<>());
    private volatile @Nullable WorkTracker enclosing;
    private volatile boolean hadCancelledWork;
    /** When a rollback stops waiting for cancels, also those of work that begins during the wait. */
    private volatile @Nullable Mono<?> cancelDeadline;

    public Context addToContext(Context caller) {
        enclosing = caller.getOrDefault(WorkTracker.class, null);
        return caller.put(WorkTracker.class, this);
    }

    /**
     * Call this when the tracked call or transaction has ended. A Reactor context may keep this tracker alive for
     * longer, and the link would then keep all outer trackers in memory.
     */
    public void unlinkFromEnclosing() {
        enclosing = null;
    }

    /** Dispose of the result when the coroutine has ended. */
    public static Disposable registerCoroutine(ContextView context) {
        return new Entry(null, trackersIn(context));
    }

    static void register(FinishingWork work, ContextView context, List<WorkTracker> outsideContext) {
        List<WorkTracker> trackers = trackersIn(context);
        trackers.addAll(outsideContext);
        if (!trackers.isEmpty()) {
            Entry entry = new Entry(work, trackers);
            work.scope().whenEnded().subscribe(null, null, entry::dispose);
        }
    }

    private static List<WorkTracker> trackersIn(ContextView context) {
        List<WorkTracker> trackers = new ArrayList<>();
        WorkTracker innermost = context.getOrDefault(WorkTracker.class, null);
        for (WorkTracker tracker = innermost; tracker != null; tracker = tracker.enclosing) {
            trackers.add(tracker);
        }
        return trackers;
    }

    public boolean hasFinishingWork() {
        return new ArrayList<>(entries).stream().anyMatch(entry -> entry.work != null);
    }

    public boolean hasFinishingWorkOutside(WorkTracker inner) {
        return new ArrayList<>(entries).stream().anyMatch(entry ->
                entry.work != null && entry.work.scope().isRunning() && !entry.trackers.contains(inner));
    }

    /** Whether {@link #awaitBeforeCommit} would complete at once. */
    public boolean isIdle() {
        return entries.isEmpty() && !hadCancelledWork;
    }

    public Mono<Void> awaitCoroutines() {
        return await(entry -> entry.work == null);
    }

    public Mono<Void> awaitBeforeRollback() {
        return Mono.deferContextual(context ->
                await(entry -> entry.work == null || entry.work.mayBeCancelled() && !entry.work.encloses(context)));
    }

    /**
     * Fails with a {@link LockLostException} if work was cancelled and a lock around the transaction is lost. That loss
     * stops the work halfway, and the wait could end before the loss has cancelled the transaction too.
     */
    public Mono<Void> awaitBeforeCommit() {
        return Mono.deferContextual(context -> {
            if (isIdle()) {
                return Mono.empty();
            }
            WorkScope scope = WorkScope.current(context);
            List<LockProtectingWork> locks = scope == null ? List.of() : scope.ownAndEnclosingLocks();
            return await(entry -> entry.work != null && entry.work.isCancelled() && !entry.work.encloses(context))
                    .then(Mono.defer(() -> hadCancelledWork ? CommitRule.failIfVetoed(locks) : Mono.empty()));
        });
    }

    /** Includes the entries that are added during the wait. */
    private Mono<Void> await(Predicate<Entry> awaited) {
        return Mono.defer(() -> {
            List<Entry> running = new ArrayList<>(entries).stream().filter(awaited).toList();
            if (running.isEmpty()) {
                return Mono.empty();
            }
            Mono<Void> ended = Mono.when(running.stream().map(entry -> entry.whenEnded(this)).toList());
            List<FinishingWork> works = running.stream().map(entry -> entry.work).filter(Objects::nonNull).toList();
            return FinishingWork.warnIfOverdue(works, ended).then(await(awaited));
        });
    }

    /** Belongs to its trackers from its construction to its disposal. */
    private static final class Entry implements Disposable {

        /** Is {@code null} for a coroutine. */
        private final @Nullable FinishingWork work;
        private final List<WorkTracker> trackers;
        private final Sinks.Empty<Void> end = Sinks.empty();

        Entry(@Nullable FinishingWork work, List<WorkTracker> trackers) {
            this.work = work;
            this.trackers = trackers;
            trackers.forEach(tracker -> tracker.entries.add(this));
        }

        Mono<Void> whenEnded(WorkTracker waiter) {
            if (work == null) {
                return end.asMono();
            }
            Mono<Void> ended = work.awaitEndOrLoss(end.asMono()).doOnSuccess(none -> dispose());
            if (work.isCancelled()) {
                return ended;
            }
            // The failure of a nested call reaches one tracker after another, so they share the first one's deadline.
            Mono<?> deadline = trackers.stream().map(tracker -> tracker.cancelDeadline).filter(Objects::nonNull)
                    .findFirst().orElse(null);
            if (deadline == null) {
                deadline = work.newCancelDeadline();
                waiter.cancelDeadline = deadline;
            }
            return ended.or(work.whenFoundDetached(deadline));
        }

        @Override
        public void dispose() {
            if (work != null && work.isCancelled()) {
                trackers.forEach(tracker -> tracker.hadCancelledWork = true);
            }
            trackers.forEach(tracker -> tracker.entries.remove(this));
            end.tryEmitEmpty();
        }
    }
}
