package io.redislock.reactor.internal.overload;

import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Limits how many commands that acquire a lock are in flight (sent but unanswered) to one server. Further acquisitions
 * queue in this class, where they can time out or be cancelled without any clean-up in Redis. Renewals and releases
 * bypass the limiter, so the queue does not delay them. Queries are limited like acquisitions.
 *
 * <pre>
 *   admitOrEnqueue ---- queued ---- in flight ---- answered or failed: the next command is sent
 *                         |
 *                         +---- timed out, withdrawn, or too little time left: fails without being sent
 * </pre>
 *
 * <p>A command is not sent if too little of its timeout is left for a reply. Otherwise a server that pauses often would
 * work only for callers that have already given up.
 *
 * <p>After a long outage, the old queued commands get a lower priority, so that they do not slow down new calls; see
 * {@link #deprioritizeQueuedCommandsAfterOutage}.
 */
public final class InFlightLimiter {

    /**
     * The time left of a command's timeout is rounded down, in steps of 1/32 of the full timeout. {@link Deadlines}
     * keeps one timer queue for each distinct duration, and is fast only with few queues.
     */
    private static final int TIMEOUT_ROUNDING_STEPS = 32;

    private final TimeSource time;
    private final Executor replyExecutor;
    private final Deadlines deadlines;
    private final AdaptiveInFlightLimit inFlightLimit;
    private final CommandQueue ordinaryQueue = new CommandQueue();
    private final CommandQueue urgentQueue = new CommandQueue();
    private final CommandQueue outageBacklog = new CommandQueue();
    private final ServerStallClock stallClock = new ServerStallClock();
    private boolean stallCheckScheduled;
    private boolean lastWasUrgent;
    /**
     * The command whose sending brought the number of commands in flight up to the limit. Its latency shows how fast
     * the server answers under that load, and is used to adjust the limit.
     */
    private @Nullable QueuedCommand commandInLastSlot;
    private int inFlight;
    private boolean sendingQueued;

    public InFlightLimiter(TimeSource time) {
        this(time, AdaptiveInFlightLimit.MAX_LIMIT, Runnable::run);
    }

    /**
     * @param maxLimit the highest number of acquisitions in flight that the Redis client has room for
     * @param replyExecutor runs a task on the thread that reads the server's replies
     */
    public InFlightLimiter(TimeSource time, int maxLimit, Executor replyExecutor) {
        this.time = time;
        this.replyExecutor = replyExecutor;
        this.deadlines = new Deadlines(time);
        this.inFlightLimit = new AdaptiveInFlightLimit(maxLimit, time.nanoTime());
    }

    /**
     * Creates a limiter for commands that are sent to all of the given servers, as under Redlock. Each store must stand
     * for a single server.
     */
    public static InFlightLimiter createForBroadcastCommands(List<LockStore> servers, TimeSource time) {
        LockKey any = LockKey.of("", "any");
        return servers.stream().filter(InFlightLimiterProvider.class::isInstance)
                .map(server -> ((InFlightLimiterProvider) server).inFlightLimiter(any))
                .reduce(new InFlightLimiter(time), (one, other) -> new InFlightLimiter(time,
                        Math.min(one.inFlightLimit.maxLimit(), other.inFlightLimit.maxLimit()),
                        task -> one.replyExecutor.execute(() -> other.replyExecutor.execute(task))));
    }

    /**
     * Decides whether the command may be sent to Redis now. If so, counts it against the limit on unanswered commands,
     * and returns true. Otherwise queues it and returns false.
     */
    synchronized boolean admitOrEnqueue(QueuedCommand command, boolean urgent) {
        long now = time.nanoTime();
        if (peekAlternatingQueues() == null && inFlight < inFlightLimit.limit()) {
            markInFlight(command, now);
            return true;
        }
        if (!stallCheckScheduled) {
            stallClock.endCurrentStall(now);
            scheduleStallCheck();
        }
        deadlines.set(command, Duration.ofNanos(command.timeoutNanos));
        command.stateEnteredNanos = now;
        command.stallNanos = stallClock.totalStallNanos();
        queueFor(urgent).addLast(command);
        return false;
    }

    private void scheduleStallCheck() {
        time.schedule(() -> replyExecutor.execute(this::advanceStallClock), ServerStallClock.CHECK_INTERVAL);
        stallCheckScheduled = true;
    }

    private synchronized void advanceStallClock() {
        stallCheckScheduled = false;
        stallClock.onCheckWithoutReply(time.nanoTime());
        if (peekAlternatingQueues() != null || outageBacklog.first() != null) {
            scheduleStallCheck();
        }
    }

    /**
     * Restarts the timer of a queued command unless the command has run out of time, and returns whether it did so. A
     * queued command runs out of time in either of two cases:
     * <ul>
     * <li>The server has been unresponsive for a total of {@code timeoutNanos} since the command was queued.
     * <li>The command has been queued for {@code maxWaitNanos}.
     * </ul>
     */
    synchronized boolean tryRescheduleTimeout(QueuedCommand command) {
        long left = Math.min(remainingTimeoutNanos(command),
                command.maxWaitNanos - (time.nanoTime() - command.stateEnteredNanos));
        if (command.queue == null || left <= 0) {
            return false;
        }
        deadlines.set(command, roundTimeoutDown(command, Math.max(left, timeoutRoundingStep(command))),
                roundTimeoutDown(command, left));
        return true;
    }

    synchronized long serverSilenceNanosWhileQueued(QueuedCommand command) {
        return command.queue == null ? command.stallNanos : stallClock.totalStallNanos() - command.stallNanos;
    }

    private long remainingTimeoutNanos(QueuedCommand command) {
        return command.timeoutNanos - serverSilenceNanosWhileQueued(command);
    }

    private static long timeoutRoundingStep(QueuedCommand command) {
        return Math.max(1, command.timeoutNanos / TIMEOUT_ROUNDING_STEPS);
    }

    private static Duration roundTimeoutDown(QueuedCommand command, long leftNanos) {
        long part = timeoutRoundingStep(command);
        return Duration.ofNanos(leftNanos < part ? leftNanos : leftNanos - leftNanos % part);
    }

    /** Removes the command from its queue and cancels its timer. Returns false if the command was not queued. */
    synchronized boolean tryRemoveFromQueue(QueuedCommand command) {
        if (command.queue == null) {
            return false;
        }
        command.stallNanos = serverSilenceNanosWhileQueued(command);
        command.queue.remove(command);
        command.unset();
        return true;
    }

    private CommandQueue queueFor(boolean urgent) {
        return urgent ? urgentQueue : ordinaryQueue;
    }

    /**
     * Returns the first command of the urgent or the ordinary queue, without removing it. The two queues alternate, so
     * that neither starves the other.
     */
    private @Nullable QueuedCommand peekAlternatingQueues() {
        QueuedCommand preferred = queueFor(!lastWasUrgent).first();
        return preferred != null ? preferred : queueFor(lastWasUrgent).first();
    }

    private void markInFlight(QueuedCommand command, long now) {
        command.stateEnteredNanos = now;
        command.inFlight = true;
        inFlightLimit.trackPeakAndShrinkIfUnderused(++inFlight, now);
        if (commandInLastSlot == null && inFlight >= inFlightLimit.limit()) {
            commandInLastSlot = command;
        }
    }

    /**
     * Frees the slot of a command that is no longer in flight, and sends the queued commands that now fit.
     *
     * @param measuresLatency whether the time since the command was sent is a valid sample of the server's latency
     */
    void releaseSlotAndSendQueued(QueuedCommand command, boolean measuresLatency) {
        synchronized (this) {
            if (!command.inFlight) {
                return;
            }
            command.inFlight = false;
            inFlight--;
            long now = time.nanoTime();
            if (measuresLatency) {
                // The server has replied, so it is no longer stalled. A command that failed before it was written skips
                // this block, because it says nothing about the server.
                deprioritizeQueuedCommandsAfterOutage(stallClock.currentStallNanos(), now);
                stallClock.endCurrentStall(now);
                inFlightLimit.adjustToReplyLatency(now - command.stateEnteredNanos, command == commandInLastSlot,
                        command.timeoutNanos);
            }
            if (command == commandInLastSlot) {
                commandInLastSlot = null;
            }
            if (peekNextCommand() == null || sendingQueued) {
                // Check sendingQueued to avoid deep recursion: a command that fails at once calls this method again
                // from inside the sending loop below.
                return;
            }
            sendingQueued = true;
        }
        // Queued commands with too little time left are failed instead of being sent. They are failed only after the
        // other commands have been sent, so that a slow error handler cannot delay the sending.
        Steps refusals = new Steps();
        for (Runnable step = dequeueNextSendOrRefusal(refusals); step != null; step =
                dequeueNextSendOrRefusal(refusals)) {
            Steps.run(step);
        }
        refusals.run();
    }

    /**
     * Moves the commands that queued up during a long outage to a low-priority queue, so that they do not delay new
     * calls. An outage counts as long if it exceeded the command's timeout. Commands in the urgent queue stay there.
     *
     * @param silenceNanos how long the server sent no reply
     */
    private void deprioritizeQueuedCommandsAfterOutage(long silenceNanos, long now) {
        for (QueuedCommand command = ordinaryQueue.first(); command != null && command.timeoutNanos < silenceNanos;
                command = ordinaryQueue.first()) {
            ordinaryQueue.remove(command);
            outageBacklog.addLast(command);
            // The command is now in a low-priority queue, where it could wait forever if the load stays high. So limit
            // its remaining time in the queue to the length of its command timeout.
            command.maxWaitNanos = Math.min(command.maxWaitNanos,
                    now - command.stateEnteredNanos + command.timeoutNanos);
        }
    }

    private @Nullable QueuedCommand peekNextCommand() {
        QueuedCommand first = peekAlternatingQueues();
        // outageBacklog holds commands that piled up unsent during a long Redis outage. Sending them all first would
        // keep new calls slow after Redis has recovered. So send them only with spare capacity: no other command is
        // queued, and less than half of the limit on unanswered commands is in use.
        return first == null && 2 * inFlight < inFlightLimit.limit() ? outageBacklog.first() : first;
    }

    private synchronized @Nullable Runnable dequeueNextSendOrRefusal(Steps refusals) {
        QueuedCommand next = peekNextCommand();
        if (next == null || inFlight >= inFlightLimit.limit()) {
            sendingQueued = false;
            return null;
        }
        boolean urgent = next.queue == urgentQueue;
        tryRemoveFromQueue(next);
        if (remainingTimeoutNanos(next) <= Math.min(2 * inFlightLimit.latencyAtLimitNanos(),
                next.timeoutNanos / 4 * 3)) {
            return () -> refusals.then(next::failAsNotSent);
        }
        markInFlight(next, time.nanoTime());
        lastWasUrgent = urgent;
        Duration left = roundTimeoutDown(next, remainingTimeoutNanos(next));
        return () -> next.send(left);
    }
}
