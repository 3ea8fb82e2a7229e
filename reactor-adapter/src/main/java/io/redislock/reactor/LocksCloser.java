package io.redislock.reactor;

import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.closing.Drain;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.holding.KeysLeftAtClose;
import io.redislock.reactor.internal.inspection.LocalHolds;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.waiting.LockTable;
import java.util.Comparator;
import java.util.List;
import java.util.function.Consumer;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/** Takes the locks through the phases of closing, and ends the waits and leases that each phase no longer allows. */
record LocksCloser(ShutdownPhaseTracker shutdown, LockTable table, LocalHolds holds, TimeSource time,
        LocksSettings settings) {

    /** Call this once. */
    Mono<Void> drainAndClose(ContextView closer) {
        Drain drain = Drain.of(settings.drainTimeout(), settings.drainTimeoutChosen(), closer);
        shutdown.usingWhens().startRecording();
        holds.heldLeases().forEach(held -> held.holders().recordUsingWhensForDrain());
        // This ends no wait yet. Every waiter must have found its usingWhen before the first rejection frees a key.
        table.dismiss();
        Disposable streams = drain.forStreams().equals(drain.timeout()) ? Disposables.disposed()
                : time.delayThenLeaveTimerThread(drain.forStreams())
                        .concatWith(time.delayThenLeaveTimerThread(Drain.CHECK_INTERVAL).repeat())
                        .any(due -> tryStopAwaitingStreams()).subscribe();
        KeysLeftAtClose keysLeft = new KeysLeftAtClose();
        return shutdown.drainAndClose(drain.timeout(), settings.closeTimeout(), () -> onStartOfPhase(drain, keysLeft))
                .doOnTerminate(streams::dispose).then(keysLeft.shorten(time));
    }

    private void onStartOfPhase(Drain drain, KeysLeftAtClose keysLeft) {
        if (shutdown.isClosed()) {
            keysLeft.record(holds.heldLeases());
            warnOfUnfinishedWork(drain);
        } else {
            onStartOfDrain(drain);
        }
        table.dismiss();
    }

    void reportWorkToDrain(ContextView closer) {
        closer.<Consumer<String>>getOrEmpty(Drain.ON_WORK_TO_DRAIN).ifPresent(consumer -> holds.heldLeases()
                .filter(held -> !held.holders().isHeldOnlyForLeadership())
                .max(Comparator.comparing(HeldLease::heldDuration)).map(HeldLease::key).ifPresent(consumer));
    }

    private void onStartOfDrain(Drain drain) {
        List<HeldLease> awaited = holds.heldLeases().filter(held -> held.holders().isAwaitedByDrain()).toList();
        awaited.forEach(held -> held.holders().stopAwaitingDroppedHandles(time));
        awaited.stream().max(Comparator.comparing(HeldLease::heldDuration)).ifPresent(oldest ->
                LOG.info("Closing waits up to {} ms for the work under the lock {}{}{}", drain.timeout().toMillis(),
                        WireText.shown(oldest.key()), andOthers(awaited),
                        drain.forStreams().equals(drain.timeout()) ? "" : ". If that work is a stream, closing "
                                + "waits only " + drain.forStreams().toMillis() + " ms for it. Set the drain timeout "
                                + "to wait as long for streams as for other work"));
    }

    /**
     * Call this just before closing cancels the remaining work. Users expect some work to finish, such as that with
     * {@code finishOnCancel}, but closing cancels that too.
     */
    private void warnOfUnfinishedWork(Drain drain) {
        List<HeldLease> unfinished = holds.heldLeases().filter(held -> held.holders().hasFinishOnCancelWork()).toList();
        if (!unfinished.isEmpty()) {
            LOG.warn("Closing cancels work that was meant to finish under the lock {}{}, because the drain timeout of "
                            + "{} ms is over. To let such work finish, raise the builder's drainTimeout, or "
                            + "redislock.drain-timeout in Spring Boot",
                    WireText.shown(unfinished.get(unfinished.size() - 1).key()), andOthers(unfinished),
                    drain.timeout().toMillis());
        }
    }

    private static String andOthers(List<HeldLease> leases) {
        return leases.size() == 1 ? "" : " and " + (leases.size() - 1) + " more";
    }

    /** Does nothing and returns false while the drain waits for other work, which may in turn wait for a stream. */
    private boolean tryStopAwaitingStreams() {
        if (holds.heldLeases().anyMatch(held -> held.holders().isAwaitedOutsideStreams(held.options()))) {
            return false;
        }
        holds.heldLeases().forEach(held -> held.holders().stopAwaitingStreams(held.options()));
        return true;
    }
}
