package io.redislock.reactor.internal.waiting;

import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.operator.Backoff;
import io.redislock.reactor.internal.store.OutageReporter.CallKind;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.Durations;
import io.redislock.reactor.internal.work.EnclosingLocks;
import io.redislock.reactor.internal.work.UndecoratedGrantedLock;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Lets a nested call ride out a short outage, because its failure would leave the outer work half done. The waiter
 * leaves its {@link LockEntry}, and joins it again once the server may be back, so the call has one outcome.
 *
 * <p>The wait counts from the start of the outage, or each of many calls in a row would use all of its own. It ends
 * when the outage is as old as the time that an outer lease has left, so the outer work keeps half of that lease for a
 * fallback. Closing ends it too.
 */
final class OutageWait {

    private static final Duration CHECK_INTERVAL = Duration.ofMillis(100);

    private final Waiter waiter;
    private final WaitEnvironment environment;
    private final EnclosingLocks outerWork;
    private final Runnable join;
    private volatile long joinedNanos;
    private volatile @Nullable StoreFailure failure;

    /** @param join adds the waiter to the entry of its key */
    OutageWait(Waiter waiter, EnclosingLocks outerWork, Runnable join) {
        this.waiter = waiter;
        this.environment = waiter.environment;
        this.outerWork = outerWork;
        this.join = join;
        this.joinedNanos = waiter.startNanos;
    }

    long joinedNanos() {
        return joinedNanos;
    }

    /** Call this for a waiter outside any entry. It ends as unavailable, now or later, unless it can join again. */
    void onFailure(StoreFailure latest) {
        StoreFailure earlier = failure;
        StoreFailure reason = earlier != null && earlier.outcomeUnknown() && !latest.outcomeUnknown() ? earlier
                : latest;
        failure = reason;
        Duration silence = Durations.min(waiter.options.commandTimeout(),
                Duration.ofNanos(environment.nowNanos() - joinedNanos));
        if (isOutage(latest) && mayWait(silence)) {
            environment.listener().outages().onFailure(CallKind.ATTEMPT, waiter.key().name(), latest);
            checkLater(reason);
        } else {
            waiter.signalUnavailable(reason);
        }
    }

    /** Whether waiting may cure the failure. It cures neither an error reply nor a blocked event loop. */
    private boolean isOutage(StoreFailure latest) {
        return !latest.isStranded() && (latest.isTimeout() || latest.getCause() == null || isUnreachable());
    }

    private boolean isUnreachable() {
        return environment.store().unreachable(waiter.key(), waiter.options.commandTimeout()) != null;
    }

    private boolean mayWait(Duration silence) {
        Duration age = environment.listener().outages().ages().onFailure(waiter.key().name(), silence);
        Duration limit = Durations.min(waiter.options.waitAtMost().orElse(Nanos.MAX_DURATION),
                Durations.min(Backoff.totalDelay(waiter.options), timeOfOuterWork()));
        return age.plus(CHECK_INTERVAL).compareTo(limit) < 0
                && waiter.mayWait(environment.nowNanos() + CHECK_INTERVAL.toNanos())
                && !environment.shutdown().mustRejectAcquisition(false);
    }

    /** The least that an outer lease has left. A leader has no time to wait, because it could lose its term. */
    private Duration timeOfOuterWork() {
        List<UndecoratedGrantedLock> grants = new ArrayList<>();
        for (EnclosingLocks work = outerWork; work != null; work = work.outer()) {
            if (work.isLeaderTerm()) {
                return Duration.ZERO;
            }
            grants.addAll(work.ownGrants());
        }
        return grants.stream().filter(grant -> !grant.isReleasedByHolder()).map(UndecoratedGrantedLock::remaining)
                .min(Duration::compareTo).orElse(Duration.ZERO);
    }

    private void checkLater(StoreFailure reason) {
        ShutdownPhaseTracker.PendingOperation pending = environment.shutdown().delayClose();
        environment.clock().schedule(() -> {
            check(reason);
            pending.markDone();
        }, CHECK_INTERVAL);
    }

    private void check(StoreFailure reason) {
        if (waiter.isCancelled()) {
            waiter.reportAbandoned();
        } else if (!isUnreachable()) {
            joinedNanos = environment.nowNanos();
            join.run();
        } else if (mayWait(Duration.ZERO)) {
            checkLater(reason);
        } else {
            waiter.signalUnavailable(reason);
        }
    }
}
