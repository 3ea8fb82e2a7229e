package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.holding.Release.Outcome;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.time.Deadline;
import io.redislock.reactor.internal.time.Log;
import io.redislock.reactor.internal.work.WorkEnd;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicIntegerFieldUpdater;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * The release of a lock by its holder. It happens once, and all who release the lock get its outcome:
 * <pre>
 *   begun ---- the work has ended, a caller waits ---- handed on ------- confirmed later, by the {@link SharedLease}
 *         ---- otherwise ----------------------------- key released ---- answered by the server, see {@link Release}
 * </pre>
 */
public final class HolderRelease {

    private static final Log LOG = Log.of("io.redislock.reactor.RedisLock");

    private static final Duration HAND_OFF_PATIENCE = Duration.ofMillis(500);
    private static final AtomicIntegerFieldUpdater<HolderRelease> BEGUN =
            AtomicIntegerFieldUpdater.newUpdater(HolderRelease.class, "begun");

    private final HeldLease held;
    private final LockEnvironment environment;
    private final Sinks.One<Outcome> outcome = Sinks.unsafe().one(); // there is one outcome
    private volatile int begun;
    private ContextView context = Context.empty();
    private volatile @Nullable LockLoss foundLoss;

    HolderRelease(HeldLease held) {
        this.held = held;
        this.environment = held.environment();
    }

    public HeldLease held() {
        return held;
    }

    Context context() {
        return Context.of(context);
    }

    Mono<Outcome> outcome() {
        return outcome.asMono();
    }

    /** The loss that only the release has found; {@code null} if there is none. */
    @Nullable LockLoss foundLoss() {
        return foundLoss;
    }

    /** Releases the lock, if that has not begun yet. */
    void begin(ContextView caller) {
        if (!BEGUN.compareAndSet(this, 0, 1)) {
            return;
        }
        environment.closing().begin(); // until there is an outcome, or a release of the key, which closing awaits too
        context = caller;
        Steps.run(held::end);
        WorkEnd work = WorkEnd.before(caller);
        if (work == null || held.sharing().isShared() || !environment.events().isWaitedFor(held)
                || !new HandOff().plan(work)) {
            releaseKey();
        }
    }

    /** Waits for the event loop to end its task, which may block. Then the key is released without it. */
    private final class HandOff extends Deadline {

        private final AtomicBoolean decided = new AtomicBoolean();

        boolean plan(WorkEnd work) {
            if (!environment.store().afterwards(held.owned().key(), work == WorkEnd.ON_ALL_THREADS, this::handOn)) {
                return false;
            }
            environment.deadlines().set(this, HAND_OFF_PATIENCE);
            if (decided.get()) {
                unset(); // the loop was faster
            }
            return true;
        }

        private void handOn() {
            if (decided.compareAndSet(false, true)) {
                unset();
                environment.events().handOn(HolderRelease.this);
            }
        }

        @Override
        protected void due() {
            if (decided.compareAndSet(false, true)) {
                releaseKey();
            }
        }
    }

    /** The lock was handed on to the holder of this lease, which confirms the release. */
    public void handedOnTo(HeldLease next) {
        environment.listener().released(held.options().name(), held.key(), held.heldFor());
        Objects.requireNonNull(next.shared(), "handed on").confirm(this);
    }

    /** There is an outcome for the release of a lock that was handed on. */
    void confirmed(Outcome proven) {
        conclude(proven);
        if (foundLoss != null) {
            held.logLoss(foundLoss, held.heldFor()); // the listener was told of the release, and each lock has one end
        }
        signal(proven, () -> { });
        environment.closing().end();
    }

    /** Releases the key on the server. */
    public void releaseKey() {
        SharedLease shared = held.shared();
        if (shared != null) {
            shared.ending();
        }
        Release release = Release.awaited(environment, held.owned(), held.time().keyMayLiveFor(),
                held.time().leaveFor(), context, this::answered);
        environment.closing().end();
        held.stopExtensions(() -> send(release));
    }

    /** The attempt of the next waiter follows in the same write: one round trip for both. */
    private void send(Release release) {
        environment.store().together(held.owned().key(), () -> {
            release.start();
            environment.events().releaseSent(held);
        });
    }

    private void answered(Outcome answer) {
        conclude(answer);
        boolean released = held.lease().loss().isEmpty() && !held.isWithheld() && !held.isRevoked();
        Duration heldFor = held.heldFor();
        if (foundLoss != null && held.sharing().isShared()) {
            environment.events().changed(held.owned().key().onTheWire()); // the others may have lost it as well
        }
        signal(answer, () -> {
            if (foundLoss != null) {
                held.reportLoss(foundLoss, heldFor);
            } else if (released) {
                environment.listener().released(held.options().name(), held.key(), heldFor);
            }
        });
        SharedLease shared = held.shared();
        if (shared != null) {
            shared.ended(answer);
        }
    }

    /** The listeners know how the lock has ended before its caller does. */
    private void signal(Outcome known, Runnable reportEnd) {
        Runnable signal = () -> {
            if (known == Outcome.UNANSWERED) {
                environment.listener().releaseFailed(held.options().name(), held.key());
            }
            reportEnd.run();
            Steps.run(() -> outcome.tryEmitValue(known));
        };
        if (foundLoss != null || held.lease().loss().isPresent() || held.isRevoked()) {
            // Leases are often lost together. On the event loop, one slow error handler would hold up all the others.
            held.afterLossReport(() -> environment.deliverElsewhere(signal));
        } else {
            environment.deliver(held.owned().key(), signal);
        }
    }

    private void conclude(Outcome known) {
        if (known == Outcome.UNANSWERED) {
            LOG.warn("The release of the lock {} was not confirmed in time", WireText.shown(held.key()));
        }
        // After the deadline, an absent key proves no loss.
        foundLoss = held.lease().loss().isEmpty() && held.lease().isBeforeDeadline() ? known.loss() : null;
    }
}
