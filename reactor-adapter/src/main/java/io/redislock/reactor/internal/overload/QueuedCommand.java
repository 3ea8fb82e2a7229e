package io.redislock.reactor.internal.overload;

import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.Deadline;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/**
 * A command that is sent through an {@link InFlightLimiter}, and may have to queue there. Exactly one of {@link #send}
 * and {@link #onNotSent} is called, once. The limiter's monitor guards the mutable package-private fields.
 */
public abstract class QueuedCommand extends Deadline {

    final long timeoutNanos;
    @Nullable QueuedCommand previous;
    @Nullable QueuedCommand next;
    /** When the command was queued or, once in flight, was sent. */
    long stateEnteredNanos;
    long maxWaitNanos;
    /**
     * While the command is queued, this is the total of the {@link ServerStallClock} at the moment of queueing.
     * Afterwards, it is how much that total grew during the wait.
     */
    long stallNanos;
    @Nullable CommandQueue queue;
    boolean inFlight;
    private volatile @Nullable InFlightLimiter limiter;

    /**
     * @param timeout how long Redis may take to reply. Time in the queue uses it up only during a stall.
     * @param maxWaitNanos how long the command may stay queued, even if Redis keeps answering other commands. A value
     *     below {@code timeout} is raised to it.
     */
    protected QueuedCommand(Duration timeout, long maxWaitNanos) {
        this.timeoutNanos = timeout.toNanos();
        this.maxWaitNanos = Math.max(timeoutNanos, maxWaitNanos);
    }

    /**
     * Sends the command, with what is left of its timeout. The subclass must report the outcome by calling
     * {@link #releaseSlotAfterReply()} or {@link #releaseSlotAfterFailure(Throwable)}.
     */
    protected abstract void send(Duration left);

    /** Called instead of {@link #send} if the command was withdrawn or ran out of time while it was queued. */
    protected abstract void onNotSent(Throwable failure);

    /** @param serverLimiter the limiter of the command's server, or {@code null} if the store has no limit */
    final void sendOrEnqueue(@Nullable InFlightLimiter serverLimiter, boolean urgent) {
        limiter = serverLimiter;
        if (serverLimiter == null || serverLimiter.admitOrEnqueue(this, urgent)) {
            send(Duration.ofNanos(timeoutNanos));
        }
    }

    public final long serverSilenceNanosWhileQueued() {
        InFlightLimiter currentLimiter = limiter;
        return currentLimiter == null ? 0 : currentLimiter.serverSilenceNanosWhileQueued(this);
    }

    public final void withdrawIfQueued() {
        InFlightLimiter currentLimiter = limiter;
        if (currentLimiter != null && currentLimiter.tryRemoveFromQueue(this)) {
            failAsNotSent();
        }
    }

    @Override
    protected final void due() {
        if (!Objects.requireNonNull(limiter).tryRescheduleTimeout(this)) {
            withdrawIfQueued();
        }
    }

    final void failAsNotSent() {
        onNotSent(StoreFailure.timedOut("the command was not sent: there are too many earlier calls left to answer. "
                + "Either Redis is slow, or calls arrive faster than this process can serve them; a lower maxPending "
                + "refuses the excess at once", null, false, Mono.never(), Mono.empty()));
    }

    protected final void releaseSlotAfterReply() {
        releaseInFlightSlot(true);
    }

    protected final void releaseSlotAfterFailure(Throwable failure) {
        // Redis still has to process a command that timed out after it was sent, so it stays in flight. The exception
        // is a stranded command, whose delay comes from a blocked event loop and not from the server.
        if (failure instanceof StoreFailure store && store.isUnanswered() && !store.isStranded()) {
            // over() completes when the late reply arrives or the client gives up on it. If it has already completed,
            // it times no reply, so no latency is recorded. That happens, for example, under Redlock when most servers
            // are disconnected and never received the command.
            AtomicBoolean later = new AtomicBoolean();
            store.over().subscribe(null, null, () -> releaseInFlightSlot(later.get()));
            later.set(true);
        } else {
            releaseInFlightSlot(false);
        }
    }

    private void releaseInFlightSlot(boolean measuresLatency) {
        InFlightLimiter currentLimiter = limiter;
        if (currentLimiter != null) {
            currentLimiter.releaseSlotAndSendQueued(this, measuresLatency);
        }
    }
}
