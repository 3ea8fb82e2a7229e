package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.reactor.internal.work.Activity;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.WorkScope;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.ContextView;

/**
 * The calls that use one lease: the one that acquired it, and nested calls that have joined. The last to end releases
 * the key. Whether a call's work still runs is known to its {@link WorkScope} alone. Closing waits for the holders
 * until they {@link #retire}, and so does draining, unless they are only a leader's term.
 *
 * <p>A nested holder does not keep the outer work's scope running: that would delay the outer result, for ever if the
 * result is the joined lock. No foreign code runs under the monitor.
 */
public final class ReentrantHolders extends Closing.Pending {

    /** After its end, a holder has left a held lease to others, or a lost one, or was the last. */
    private enum State { OPEN, LEFT, LOST, LAST }

    private final Closing closing;
    private final Holder first = new Holder();
    /** The other holders that are open or were revoked. Most leases are never joined. */
    private @Nullable Set<Holder> joined;
    private Closing.@Nullable Pending drain;

    ReentrantHolders(Closing closing) {
        super(closing);
        this.closing = closing;
        this.drain = closing.delayDrain();
    }

    /** The call that acquired the lease. */
    public Holder first() {
        return first;
    }

    /** The lease goes to the call with this context. */
    void grantTo(ContextView acquisition) {
        first.work = CallContext.of(acquisition).acquiringFor();
        if (first.isTerm()) {
            updateDrain();
        }
    }

    /** Such work releases the lock itself, once it has ended. */
    boolean isWorkRunning() {
        return anyOpen(Holder::isRunning);
    }

    /** See {@link WorkScope#isMeantToFinish}. */
    boolean isWorkMeantToFinish() {
        return open().stream().map(holder -> holder.work).anyMatch(work -> work != null && work.isMeantToFinish());
    }

    /** What runs for the open holders and will signal its end. */
    public List<Activity> activities() {
        return open().stream().map(holder -> holder.work).filter(Objects::nonNull)
                .flatMap(work -> work.activities().stream()).toList();
    }

    /** Marks the open holders, and has their work note what runs at this moment. */
    synchronized void revoke() {
        for (Holder holder : open()) {
            holder.revoked = true;
            Optional.ofNullable(holder.work).ifPresent(WorkScope::markRevoked);
        }
    }

    /** Whether all work that was revoked with this lease is known to have stopped. That of a bare handle never is. */
    boolean hasRevokedWorkStopped() {
        return all().stream().filter(holder -> holder.revoked).map(holder -> holder.work)
                .allMatch(work -> work != null && work.wasStoppedByRevocation());
    }

    /** Whether the call that acquired the lease may still be running after a revocation of any of its keys. */
    boolean mayOutlastRevocation() {
        WorkScope work = first.work;
        return work != null && work.isRevoked() && !work.wasStoppedByRevocation();
    }

    /** Whether it is a leader's lease without a job on it, which is meant to last until the locks close. */
    boolean isOnlyATerm() {
        return first.isTerm() && !anyOpen(holder -> !holder.isTerm());
    }

    /** The lease is out of use, and closing no longer waits for it. */
    void retire() {
        done();
        updateDrain();
    }

    private void updateDrain() {
        Closing.Pending ended;
        synchronized (this) {
            if (!isDone() && !isOnlyATerm()) {
                drain = drain == null ? closing.delayDrain() : drain;
                return;
            }
            ended = drain;
            drain = null;
        }
        if (ended != null) {
            ended.done(); // outside the monitor, because it may go on to close the locks
        }
    }

    private synchronized List<Holder> all() {
        return Stream.concat(Stream.of(first), joined == null ? Stream.empty() : joined.stream()).toList();
    }

    private List<Holder> open() {
        return all().stream().filter(Holder::isOpen).toList();
    }

    private synchronized boolean anyOpen(Predicate<Holder> test) {
        return joined != null && joined.stream().anyMatch(holder -> holder.isOpen() && test.test(holder))
                || first.isOpen() && test.test(first);
    }

    /** One call that uses the lease. Does not refer to its handle, so that a dropped handle can be noticed. */
    public final class Holder {

        private volatile State state = State.OPEN;
        /** Absent for a bare {@code acquire}. */
        private volatile @Nullable WorkScope work;
        private volatile boolean revoked;
        /** Set before the handle is published. */
        private boolean jobOfLeader;
        /** Present once the lease was joined. */
        private volatile Sinks.@Nullable Empty<Void> left;

        /** A holder for the nested call with this context; {@code null} once this one has ended. */
        public @Nullable Holder join(ContextView acquisition) {
            Holder nested = new Holder();
            nested.work = CallContext.of(acquisition).acquiringFor();
            nested.left = Sinks.empty();
            synchronized (ReentrantHolders.this) {
                if (!isOpen()) {
                    return null;
                }
                if (joined == null) {
                    joined = new LinkedHashSet<>();
                    first.left = Sinks.empty();
                }
                joined.add(nested);
            }
            updateDrain();
            return nested;
        }

        /**
         * Ends this holder, once, and returns whether it releases the key. A lost lease waits for running work only,
         * because nothing makes the owner of a bare handle release it.
         */
        public boolean end(boolean leaseHeld) {
            synchronized (ReentrantHolders.this) {
                if (isOpen()) {
                    state = stateAtEnd(leaseHeld);
                }
            }
            if (hasLeft()) {
                Objects.requireNonNull(left, "joined").tryEmitEmpty();
                updateDrain();
            }
            return state == State.LAST;
        }

        private State stateAtEnd(boolean leaseHeld) {
            if (joined == null) {
                return State.LAST;
            }
            if (!revoked) {
                joined.remove(this);
            }
            if (leaseHeld) {
                return anyOpen(other -> other != this) ? State.LEFT : State.LAST;
            }
            return anyOpen(other -> other != this && other.isRunning()) ? State.LOST : State.LAST;
        }

        public void markJobOfLeader() {
            jobOfLeader = true;
        }

        /** The end of the drain cancels a leader, which should first get the result of its last job. */
        public <T> Mono<T> delayingDrainIfJob(Mono<T> release) {
            return !jobOfLeader ? release : Mono.defer(() -> {
                Closing.Pending result = closing.delayDrain();
                return release.doFinally(end -> result.done());
            });
        }

        public boolean isOpen() {
            return state == State.OPEN;
        }

        private boolean isRunning() {
            WorkScope scope = work;
            return scope != null && scope.isRunning();
        }

        private boolean isTerm() {
            WorkScope scope = work;
            return scope != null && scope.isTerm();
        }

        /** Whether it ended while others went on holding the lease, whose fate no longer concerns it. */
        public boolean hasLeft() {
            return state == State.LEFT;
        }

        /** The loss of the lease, or completion when this holder {@link #hasLeft} before that. */
        public Mono<LockLoss> untilLeft(Mono<LockLoss> lost) {
            Sinks.Empty<Void> leaving = left;
            return leaving == null ? lost : leaving.asMono().cast(LockLoss.class).or(lost);
        }
    }
}
