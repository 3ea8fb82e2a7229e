package io.redislock.reactor.internal.overload;

import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.Deadline;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/** A command that is sent through a {@link Window}. Either {@link #send} or {@link #notSent} is called, once. */
public abstract class Ticket extends Deadline {

    final long timeoutNanos;
    /** This field and the next six are guarded by the window. */
    @Nullable Ticket ahead;
    @Nullable Ticket behind;
    long sinceNanos;
    long waitNanos;
    /** While it queues, the server's total stall time when it arrived; afterwards, the stall time during its wait. */
    long stallsNanos;
    @Nullable TicketQueue queue;
    boolean inFlight;
    private volatile @Nullable Window window;

    /**
     * @param timeout for the answer, and for the server's stalls while the command queues
     * @param waitNanos how long it may queue in all; a call that does not wait that long still gets one timeout
     */
    protected Ticket(Duration timeout, long waitNanos) {
        this.timeoutNanos = timeout.toNanos();
        this.waitNanos = Math.max(timeoutNanos, waitNanos);
    }

    /** Sends the command, whose outcome must be reported by {@link #leave()} or {@link #leave(Throwable)}. */
    protected abstract void send(Duration left);

    /** The command will never be sent. */
    protected abstract void notSent(Throwable failure);

    /**
     * Sends the command now or later.
     *
     * @param through {@code null} for a store without a window
     * @param urgent whether it joins a second, usually short queue, which gets every other free place
     */
    final void enter(@Nullable Window through, boolean urgent) {
        window = through;
        if (through == null || through.enter(this, urgent)) {
            send(Duration.ofNanos(timeoutNanos));
        }
    }

    /** For how long the server has stalled while the command queued. */
    public final long stalledNanos() {
        Window entered = window;
        return entered == null ? 0 : entered.stalledNanos(this);
    }

    /** Turns the command away if it still waits. */
    public final void withdraw() {
        Window entered = window;
        if (entered != null && entered.remove(this)) {
            turnAway();
        }
    }

    @Override
    protected final void due() {
        if (!Objects.requireNonNull(window).keeps(this)) {
            withdraw();
        }
    }

    final void turnAway() {
        notSent(StoreFailure.timedOut("the command was not sent: there are too many earlier calls left to answer. "
                + "Either Redis is slow, or calls arrive faster than this process can serve them; a lower maxPending "
                + "refuses the excess at once", null, false, Mono.never(), Mono.empty()));
    }

    /** The command was answered. */
    protected final void leave() {
        leave(true);
    }

    /** The command has failed. If Redis is only late, it stays in flight until it is over. */
    protected final void leave(Throwable failure) {
        if (failure instanceof StoreFailure store && store.isTimeout() && store.outcomeUnknown()
                && !store.isStranded()) {
            // A command that is over already will get no late answer, so it says nothing about the server's latency.
            // That happens when no majority of Redlock's servers was connected.
            AtomicBoolean later = new AtomicBoolean();
            store.over().subscribe(null, null, () -> leave(later.get()));
            later.set(true);
        } else {
            leave(false);
        }
    }

    private void leave(boolean timed) {
        Window entered = window;
        if (entered != null) {
            entered.leave(this, timed);
        }
    }
}
