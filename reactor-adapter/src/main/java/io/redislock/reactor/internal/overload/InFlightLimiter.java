package io.redislock.reactor.internal.overload;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Limits how many acquisitions and queries are in flight to one server ({@link AdaptiveInFlightLimit}). Further
 * commands queue here, where they can time out or be cancelled without any clean-up in Redis.
 *
 * <pre>
 *   admitOrEnqueue ---- queued ---- in flight ---- answered or failed: the next command is sent
 *                         |
 *                         +---- timed out, withdrawn, or too little time left: fails without being sent
 * </pre>
 *
 * <p>An urgent and an ordinary queue take turns, so that neither starves the other. The urgent one is faster only
 * because it is usually shorter.
 *
 * <p>A command is not sent if too little of its timeout is left for a reply. Otherwise a server that pauses often would
 * work only for callers that have already given up.
 *
 * <p>After a stall that was longer than their timeout, the commands of the ordinary queue move to the <i>outage
 * backlog</i>. It gets only spare capacity, because sending it first would keep new calls slow after Redis has
 * recovered.
 */
public final class InFlightLimiter {

    /**
     * The time left of a timeout is rounded down, because {@link Deadlines} keeps one timer queue for each distinct
     * duration, and is fast only with few queues.
     */
    private static final int TIMEOUT_ROUNDING_STEPS = 32;
    /** After a stall, tens of thousands can have too little time left. Failing them all would block the event loop. */
    private static final int MAX_REFUSALS_PER_REPLY = 16;

    private final TimeSource time;
    private final Executor replyExecutor;
    private final Deadlines deadlines;
    private final AdaptiveInFlightLimit inFlightLimit;
    @GuardedBy("this")
    private final CommandQueue ordinaryQueue = new CommandQueue();
    @GuardedBy("this")
    private final CommandQueue urgentQueue = new CommandQueue();
    @GuardedBy("this")
    private final CommandQueue outageBacklog = new CommandQueue();
    /** These commands are never sent, and fail when their timers fire. */
    @GuardedBy("this")
    private final CommandQueue leftToTimeOut = new CommandQueue();
    @GuardedBy("this")
    private final ServerStallClock stallClock = new ServerStallClock();
    @GuardedBy("this")
    private boolean stallCheckScheduled;
    @GuardedBy("this")
    private boolean lastWasUrgent;
    /** The command that brought the number in flight up to the limit. Its latency adjusts the limit. */
    @GuardedBy("this")
    private @Nullable QueuedCommand commandInLastSlot;
    @GuardedBy("this")
    private int inFlight;
    @GuardedBy("this")
    private boolean sendingQueued;

    public InFlightLimiter(TimeSource time) {
        this(time, AdaptiveInFlightLimit.MAX_LIMIT, Runnable::run);
    }

    /**
     * @param maxLimit the most commands in flight that the client has room for, which for Lettuce is a quarter of its
     *     {@code requestQueueSize}
     * @param replyExecutor runs a task on the thread that reads the server's replies
     */
    public InFlightLimiter(TimeSource time, int maxLimit, Executor replyExecutor) {
        this.time = time;
        this.replyExecutor = replyExecutor;
        this.deadlines = new Deadlines(time);
        this.inFlightLimit = new AdaptiveInFlightLimit(maxLimit, time.nanoTime());
    }

    /** Creates one limiter for commands that go to all the stores, as under Redlock. Each must be a single server. */
    public static InFlightLimiter createForBroadcastCommands(List<LockStore> servers, TimeSource time) {
        LockKey any = LockKey.of("", "any");
        return servers.stream().filter(InFlightLimiterProvider.class::isInstance)
                .map(server -> ((InFlightLimiterProvider) server).inFlightLimiter(any))
                .reduce(new InFlightLimiter(time), (one, other) -> new InFlightLimiter(time,
                        Math.min(one.inFlightLimit.maxLimit(), other.inFlightLimit.maxLimit()),
                        task -> one.replyExecutor.execute(() -> other.replyExecutor.execute(task))));
    }

    /** Returns true if the command has got a slot, and the caller must send it. */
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

    @GuardedBy("this")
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
     * Returns false if the command is no longer queued, or has run out of time: the server has stalled for a total of
     * {@code timeoutNanos} since the command was queued, or the command has been queued for {@code maxWaitNanos}.
     */
    synchronized boolean tryRescheduleTimeout(QueuedCommand command) {
        long left = Math.min(remainingTimeoutNanos(command),
                command.maxWaitNanos - (time.nanoTime() - command.stateEnteredNanos));
        if (command.queue == null || command.queue == leftToTimeOut || left <= 0) {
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

    synchronized boolean tryRemoveFromQueue(QueuedCommand command) {
        if (command.queue == null) {
            return false;
        }
        command.stallNanos = serverSilenceNanosWhileQueued(command);
        command.queue.remove(command);
        command.unset();
        return true;
    }

    @GuardedBy("this")
    private CommandQueue queueFor(boolean urgent) {
        return urgent ? urgentQueue : ordinaryQueue;
    }

    @GuardedBy("this")
    private @Nullable QueuedCommand peekAlternatingQueues() {
        QueuedCommand preferred = queueFor(!lastWasUrgent).first();
        return preferred != null ? preferred : queueFor(lastWasUrgent).first();
    }

    @GuardedBy("this")
    private void markInFlight(QueuedCommand command, long now) {
        command.stateEnteredNanos = now;
        command.inFlight = true;
        inFlightLimit.adjustToUsage(++inFlight, now);
        if (commandInLastSlot == null && inFlight >= inFlightLimit.limit()) {
            commandInLastSlot = command;
        }
    }

    /** @param measuresLatency whether the time since the command was sent is a valid sample of the server's latency */
    void releaseSlotAndSendQueued(QueuedCommand command, boolean measuresLatency) {
        synchronized (this) {
            if (!command.inFlight) {
                return;
            }
            command.inFlight = false;
            inFlight--;
            long now = time.nanoTime();
            if (measuresLatency) {
                // A command that failed before it was written skips this block: it says nothing about the server.
                demoteOutageBacklog(stallClock.currentStallNanos(), now);
                inFlightLimit.onStallEnded(stallClock.currentStallNanos(), command.timeoutNanos);
                stallClock.endCurrentStall(now);
                inFlightLimit.adjustToReplyLatency(now - command.stateEnteredNanos, command == commandInLastSlot,
                        command.timeoutNanos);
            }
            if (command == commandInLastSlot) {
                commandInLastSlot = null;
            }
            if (peekNextCommand() == null || sendingQueued) {
                // sendingQueued avoids deep recursion: a command that fails at once calls this method again from inside
                // the loop below.
                return;
            }
            sendingQueued = true;
        }
        // Commands with too little time left fail only after the others have been sent, so that a slow error handler
        // cannot delay the sending.
        List<Runnable> refusals = new ArrayList<>();
        for (Runnable step = dequeueNextSendOrRefusal(refusals); step != null; step =
                dequeueNextSendOrRefusal(refusals)) {
            Steps.run(step);
        }
        refusals.forEach(Steps::run);
    }

    @GuardedBy("this")
    private void demoteOutageBacklog(long silenceNanos, long now) {
        for (QueuedCommand command = ordinaryQueue.first(); command != null && command.timeoutNanos < silenceNanos;
                command = ordinaryQueue.first()) {
            ordinaryQueue.remove(command);
            outageBacklog.addLast(command);
            // Allow at most one more timeout, because the backlog could wait forever if the load stays high.
            command.maxWaitNanos = Math.min(command.maxWaitNanos,
                    now - command.stateEnteredNanos + command.timeoutNanos);
        }
    }

    @GuardedBy("this")
    private @Nullable QueuedCommand peekNextCommand() {
        QueuedCommand first = peekAlternatingQueues();
        return first == null && 2 * inFlight < inFlightLimit.limit() ? outageBacklog.first() : first;
    }

    private synchronized @Nullable Runnable dequeueNextSendOrRefusal(List<Runnable> refusals) {
        QueuedCommand next = peekNextCommand();
        if (next == null || inFlight >= inFlightLimit.limit()) {
            sendingQueued = false;
            return null;
        }
        boolean urgent = next.queue == urgentQueue;
        if (remainingTimeoutNanos(next) <= Math.min(2 * inFlightLimit.latencyAtLimitNanos(),
                next.timeoutNanos / 4 * 3)) {
            if (refusals.size() < MAX_REFUSALS_PER_REPLY) {
                tryRemoveFromQueue(next);
                refusals.add(next::failAsNotSent);
            } else {
                Objects.requireNonNull(next.queue).remove(next);
                leftToTimeOut.addLast(next);
            }
            return () -> { };
        }
        tryRemoveFromQueue(next);
        markInFlight(next, time.nanoTime());
        lastWasUrgent = urgent;
        Duration left = roundTimeoutDown(next, remainingTimeoutNanos(next));
        return () -> next.send(left);
    }
}
