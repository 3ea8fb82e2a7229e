package io.redislock.reactor.internal.overload;

import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * Bounds the acquisitions in flight to one server. The others wait here, where a timeout or a cancel needs no clean-up,
 * and where they do not delay renewals and releases, which bypass the window.
 *
 * <pre>
 *   enter ---- waiting ---- sent ---- answered, or over: the next is sent
 *                 |
 *                 +---- timed out, withdrawn, or too little time left: turned away
 * </pre>
 *
 * <p>If the server keeps stalling, every call would reach the front just before its timeout, and it would work only
 * for callers that have left. So a call that can no longer be answered in time is not sent.
 * After an outage longer than their timeout, the calls that piled up get only spare capacity: otherwise new calls would
 * be slow for as long as it takes to catch up.
 */
public final class Window {

    /** Remaining timeouts are rounded down to 32nds, because {@link Deadlines} is fast for few distinct values. */
    private static final int TIMEOUT_PARTS = 32;

    private final Time time;
    private final Executor reader;
    private final Deadlines deadlines;
    private final WindowSize size;
    private final TicketQueue ordinaryQueue = new TicketQueue();
    private final TicketQueue urgentQueue = new TicketQueue();
    private final TicketQueue backlog = new TicketQueue();
    private final Stalls stalls = new Stalls();
    private boolean checking;
    private boolean lastWasUrgent;
    /** The command in flight that took the last free place. Its latency is that of a full window. */
    private @Nullable Ticket filling;
    private int inFlight;
    private boolean draining;

    public Window(Time time) {
        this(time, WindowSize.LARGEST, Runnable::run);
    }

    /**
     * @param largest how many acquisitions the client has room for
     * @param reader runs a task on the thread that reads the answers
     */
    public Window(Time time, int largest, Executor reader) {
        this.time = time;
        this.reader = reader;
        this.deadlines = new Deadlines(time);
        this.size = new WindowSize(largest, time.nanoTime());
    }

    /** A window for commands that go to all of these single servers. */
    public static Window across(List<LockStore> servers, Time time) {
        LockKey any = LockKey.of("", "any");
        return servers.stream().filter(Windowed.class::isInstance).map(server -> ((Windowed) server).window(any))
                .reduce(new Window(time), (one, other) -> new Window(time,
                        Math.min(one.size.largest(), other.size.largest()),
                        task -> one.reader.execute(() -> other.reader.execute(task))));
    }

    /** Returns whether the command may be sent now. Otherwise it waits. */
    synchronized boolean enter(Ticket ticket, boolean urgent) {
        long now = time.nanoTime();
        if (first() == null && inFlight < size.limit()) {
            admit(ticket, now);
            return true;
        }
        if (!checking) {
            stalls.restart(now);
            checkLater();
        }
        deadlines.set(ticket, Duration.ofNanos(ticket.timeoutNanos));
        ticket.sinceNanos = now;
        ticket.stallsNanos = stalls.totalNanos();
        queue(urgent).add(ticket);
        return false;
    }

    private void checkLater() {
        time.schedule(() -> reader.execute(this::check), Stalls.CHECK_INTERVAL);
        checking = true;
    }

    private synchronized void check() {
        checking = false;
        stalls.checked(time.nanoTime());
        if (first() != null || backlog.first() != null) {
            checkLater();
        }
    }

    /** The timer of a ticket has fired. Returns whether it may queue on, and then sets the timer again. */
    synchronized boolean keeps(Ticket ticket) {
        long left = Math.min(timeoutLeft(ticket), ticket.waitNanos - (time.nanoTime() - ticket.sinceNanos));
        if (ticket.queue == null || left <= 0) {
            return false;
        }
        deadlines.set(ticket, rounded(ticket, Math.max(left, part(ticket))), rounded(ticket, left));
        return true;
    }

    synchronized long stalledNanos(Ticket ticket) {
        return ticket.queue == null ? ticket.stallsNanos : stalls.totalNanos() - ticket.stallsNanos;
    }

    private long timeoutLeft(Ticket ticket) {
        return ticket.timeoutNanos - stalledNanos(ticket);
    }

    private static long part(Ticket ticket) {
        return Math.max(1, ticket.timeoutNanos / TIMEOUT_PARTS);
    }

    private static Duration rounded(Ticket ticket, long leftNanos) {
        long part = part(ticket);
        return Duration.ofNanos(leftNanos < part ? leftNanos : leftNanos - leftNanos % part);
    }

    /** Returns false when the ticket was not waiting. */
    synchronized boolean remove(Ticket ticket) {
        if (ticket.queue == null) {
            return false;
        }
        ticket.stallsNanos = stalledNanos(ticket);
        ticket.queue.remove(ticket);
        ticket.unset();
        return true;
    }

    private TicketQueue queue(boolean urgent) {
        return urgent ? urgentQueue : ordinaryQueue;
    }

    /** The two queues take turns, so that neither starves the other. */
    private @Nullable Ticket first() {
        Ticket inTurn = queue(!lastWasUrgent).first();
        return inTurn != null ? inTurn : queue(lastWasUrgent).first();
    }

    private void admit(Ticket ticket, long now) {
        ticket.sinceNanos = now;
        ticket.inFlight = true;
        size.sent(++inFlight, now);
        if (filling == null && inFlight >= size.limit()) {
            filling = ticket;
        }
    }

    /** @param timed whether the time since the sending says how fast the server is */
    void leave(Ticket ticket, boolean timed) {
        synchronized (this) {
            if (!ticket.inFlight) {
                return;
            }
            ticket.inFlight = false;
            inFlight--;
            long now = time.nanoTime();
            if (timed) { // a command that was never written does not end a stall
                setAsideAfter(stalls.presentNanos(), now);
                stalls.restart(now);
                size.answered(now - ticket.sinceNanos, ticket == filling, ticket.timeoutNanos);
            }
            if (ticket == filling) {
                filling = null;
            }
            if (next() == null || draining) { // commands that fail at once would recurse, once for each ticket
                return;
            }
            draining = true;
        }
        Steps refusals = new Steps(); // afterwards, or a slow error handler would keep the window shut
        for (Runnable step = nextStep(refusals); step != null; step = nextStep(refusals)) {
            Steps.run(step);
        }
        refusals.run();
    }

    /** After an outage, moves the calls whose timeout is shorter than its silence to the backlog. */
    private void setAsideAfter(long silenceNanos, long now) {
        for (Ticket ticket = ordinaryQueue.first(); ticket != null && ticket.timeoutNanos < silenceNanos;
                ticket = ordinaryQueue.first()) {
            ordinaryQueue.remove(ticket);
            backlog.add(ticket);
            // There may never be spare capacity, and the wait may be unlimited.
            ticket.waitNanos = Math.min(ticket.waitNanos, now - ticket.sinceNanos + ticket.timeoutNanos);
        }
    }

    private @Nullable Ticket next() {
        Ticket first = first();
        return first == null && 2 * inFlight < size.limit() ? backlog.first() : first;
    }

    private synchronized @Nullable Runnable nextStep(Steps refusals) {
        Ticket next = next();
        if (next == null || inFlight >= size.limit()) {
            draining = false;
            return null;
        }
        boolean urgent = next.queue == urgentQueue;
        remove(next);
        if (timeoutLeft(next) <= Math.min(2 * size.latencyNanos(), next.timeoutNanos / 4 * 3)) {
            return () -> refusals.then(next::turnAway);
        }
        admit(next, time.nanoTime());
        lastWasUrgent = urgent;
        Duration left = rounded(next, timeoutLeft(next));
        return () -> next.send(left);
    }
}
