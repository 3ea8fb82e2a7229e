package io.redislock.spring.boot.internal.leader;

import io.redislock.reactor.internal.work.EnclosingLeader;
import io.redislock.reactor.internal.work.EnclosingRequest;
import io.redislock.reactor.internal.work.EnclosingWork;
import io.redislock.reactor.internal.work.Reprieve;
import io.redislock.spring.boot.internal.transaction.ReprievedTransaction;
import java.time.Duration;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Sinks;
import reactor.util.context.ContextView;

/**
 * The stop of one candidacy, from which its locked work has the drain timeout to finish.
 *
 * <p>The cancel is never withheld, for the reasons in {@code docs/architecture.md}. It can be in transit after the
 * term has seen it return, so for a moment longer, any cancel is still taken for the stop's.
 */
final class LeaderStop implements EnclosingLeader {

    private static final String OVERDUE = "It has not finished within the drain timeout after its leader stopped. "
            + "Raise redislock.drain-timeout, or set stopOnCancel if it is safe to stop halfway";

    private final Set<EnclosingWork> running = ConcurrentHashMap.newKeySet();
    private final Sinks.Empty<Void> cancelReturned = Sinks.empty();
    private volatile @Nullable Long begunAtNanos;
    private volatile @Nullable Long returnedAtNanos;

    void run(Runnable cancel) {
        begunAtNanos = System.nanoTime();
        running.forEach(work -> Reprieve.keepEnclosingLocks(work, cancelReturned.asMono()));
        try {
            cancel.run();
        } finally {
            returnedAtNanos = System.nanoTime();
            cancelReturned.tryEmitEmpty();
        }
    }

    boolean hasBegun() {
        return begunAtNanos != null;
    }

    @Override
    public @Nullable Reprieve findReprieve(ContextView caller, EnclosingRequest.Work work, Duration drainTimeout) {
        EnclosingWork scope = Objects.requireNonNull(work.scope());
        if (drainTimeout.isZero() || !work.mayFinish()) {
            return ReprievedTransaction.passToTransaction(null, work, caller);
        }
        running.add(scope);
        scope.whenEnded().subscribe(null, null, () -> running.remove(scope));
        if (hasBegun()) {
            Reprieve.keepEnclosingLocks(scope, cancelReturned.asMono());
        }
        return ReprievedTransaction.passToTransaction(
                new Reprieve(work.time(), () -> timeLeft(drainTimeout), OVERDUE), work, caller);
    }

    private Duration timeLeft(Duration drainTimeout) {
        Long begun = begunAtNanos;
        Long returned = returnedAtNanos;
        long now = System.nanoTime();
        return begun == null || returned != null && now - returned > Reprieve.CANCEL_IN_TRANSIT.toNanos()
                ? Duration.ZERO : drainTimeout.minusNanos(now - begun);
    }
}
