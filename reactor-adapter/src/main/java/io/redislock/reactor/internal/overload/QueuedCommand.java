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
 * and {@link #onNotSent} is called, once.
 */
public abstract class QueuedCommand extends Deadline {

    final long timeoutNanos;
    /** The command before this one in its queue. Guarded by the limiter's monitor. */
    @Nullable QueuedCommand previous;
    /** The command after this one in its queue. Guarded by the limiter's monitor. */
    @Nullable QueuedCommand next;
    /** The time at which the command was queued or, once in flight, was sent. Guarded by the limiter's monitor. */
    long stateEnteredNanos;
    /** The maximum time that the command may spend in the queue. Guarded by the limiter's monitor. */
    long maxWaitNanos;
    /**
     * Measures how long the server was silent, although replies were due, while this command was queued. The
     * {@link ServerStallClock} keeps a running total of all such silence. While the command is queued, this field holds
     * the total at the moment of queueing. Afterwards, it holds how much the total grew during the wait. Guarded by the
     * limiter's monitor.
     */
    long stallNanos;
    /** The queue that holds the command, or {@code null} if it is not queued. Guarded by the limiter's monitor. */
    @Nullable CommandQueue queue;
    /**
     * Whether the command counts against the limit on commands in flight (sent, but not yet answered). Guarded by the
     * limiter's monitor.
     */
    boolean inFlight;
    private volatile @Nullable InFlightLimiter limiter;

    /**
     * Creates a command that may have to wait in a queue before it is sent to Redis.
     *
     * @param timeout how long Redis may take to reply. Time in the queue uses up this timeout only while Redis is
     *     answering no commands at all.
     * @param maxWaitNanos how long the command may stay queued, even if Redis keeps answering other commands. A value
     *     below {@code timeout} is raised to {@code timeout}.
     */
    protected QueuedCommand(Duration timeout, long maxWaitNanos) {
        this.timeoutNanos = timeout.toNanos();
        this.maxWaitNanos = Math.max(timeoutNanos, maxWaitNanos);
    }

    /**
     * Sends the command. It counts toward the limit on commands in flight until the subclass reports its outcome. The
     * subclass must do so by calling {@link #releaseSlotAfterReply()} or {@link #releaseSlotAfterFailure(Throwable)}.
     *
     * @param left the remaining part of the command's timeout
     */
    protected abstract void send(Duration left);

    /** Called instead of {@link #send} if the command was withdrawn or ran out of time while it was queued. */
    protected abstract void onNotSent(Throwable failure);

    /**
     * Sends the command at once, or queues it if its server has too many commands in flight.
     *
     * @param serverLimiter the limiter of the command's server, or {@code null} if the store has no limit
     * @param urgent whether to use the urgent queue. The limiter alternates between the urgent and the ordinary queue,
     *     so the urgent one is faster only because it is usually shorter.
     */
    final void sendOrEnqueue(@Nullable InFlightLimiter serverLimiter, boolean urgent) {
        limiter = serverLimiter;
        if (serverLimiter == null || serverLimiter.admitOrEnqueue(this, urgent)) {
            send(Duration.ofNanos(timeoutNanos));
        }
    }

    /**
     * Returns for how long the server was silent, although replies were due, while this command waited in the queue to
     * be sent. Silences that are short enough to be an ordinary round trip do not count.
     */
    public final long serverSilenceNanosWhileQueued() {
        InFlightLimiter currentLimiter = limiter;
        return currentLimiter == null ? 0 : currentLimiter.serverSilenceNanosWhileQueued(this);
    }

    /** Removes the command from the queue and fails it. Does nothing if the command is not queued. */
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

    /**
     * Reports that the server has replied. This command then no longer counts against the limit on unanswered commands,
     * so a queued command may be sent.
     */
    protected final void releaseSlotAfterReply() {
        releaseInFlightSlot(true);
    }

    /**
     * Reports that this command has failed, so that it stops counting against the limit on unanswered commands. A
     * command that timed out after it was sent normally keeps counting for as long as its reply may still arrive.
     */
    protected final void releaseSlotAfterFailure(Throwable failure) {
        // Redis still has to process a command that timed out after it was sent, so keep counting it as in flight. The
        // exception is a "stranded" command, whose delay comes from a blocked event loop and not from the server.
        if (failure instanceof StoreFailure store && store.isTimeout() && store.outcomeUnknown()
                && !store.isStranded()) {
            // The command has timed out, but Redis may still reply. store.over() completes when that reply arrives or
            // the Redis client gives up on it. The time since sending is then recorded as the server's latency.
            // If store.over() has already completed, its completion does not time a reply, so record no latency. This
            // happens, for example, under Redlock when most servers are disconnected and never received the command.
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
