package io.redislock.reactor.internal.holding;

import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Queue;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Paces the releases that a server has answered with an error. Quota errors have no standard text, so the library must
 * assume that a refused acquisition may have run, and sends a release to clean up. Unpaced, those would use up the
 * quota and fail further calls. So the releases that got the same error wait in one line, the most urgent first:
 * <pre>
 *                          one is served                  one is refused
 *   REFUSING: 5 a second ----------------> OPEN: all go ------------------> LIMITED: they yield to the calls
 * </pre>
 *
 * <p>After an outage, all keys are thus released at once. Only a server that refuses again has shown a limit. It gets
 * twenty a second while it serves them, and one for every two locks that holders release. A release that has freed a
 * key passes its turn on, because the limit itself bounds the number of those.
 */
final class RefusedReleases {

    /** Most urgent first. */
    enum Urgency { HOLDER, ACQUIRED, MAYBE_ACQUIRED, ANSWERED_BEFORE }

    /** A release that waits for its turn. */
    interface Waiting {

        Urgency urgency();

        /** Whether it would give up instead of sending a command. */
        boolean isOver();

        /** Called on the timer. If the release is served, it tells this line. */
        void takeTurn(Line line);
    }

    private enum State { REFUSING, OPEN, LIMITED }

    private record Cause(Object server, String error) {
    }

    private static final Duration AFTER_A_REFUSAL = Duration.ofMillis(200);
    private static final Duration AFTER_A_SUCCESS = Duration.ofMillis(50);
    private static final int CALLS_PER_TURN = 2;
    /** How long an empty line is kept: a refused release joins it only after its backoff. */
    private static final Duration LINGER = Duration.ofSeconds(2);
    /** Further errors, as those that quote their command, share one line for each server. */
    private static final int MOST_LINES = 16;
    /** Counts and addresses, in which the replies for one cause differ. */
    private static final Pattern NUMBERS = Pattern.compile("\\d+");

    private final Time clock;
    private final Closing closing;
    /** Guarded by this object's monitor, as are the lines themselves. */
    private final Map<Cause, Line> lines = new LinkedHashMap<>();
    /** Whether there is a line. It spares releases the monitor while no server refuses any. */
    private volatile boolean any;

    RefusedReleases(Time clock, Closing closing) {
        this.clock = clock;
        this.closing = closing;
    }

    /** A server has refused a release. Returns the line for its next try. */
    synchronized Line refused(Object server, String error) {
        Cause cause = new Cause(server, NUMBERS.matcher(error).replaceAll(""));
        boolean fits = lines.size() < MOST_LINES || lines.containsKey(cause);
        Line line = lines.computeIfAbsent(fits ? cause : new Cause(server, ""), this::newLine);
        line.refused();
        return line;
    }

    private Line newLine(Cause cause) {
        Line line = new Line(cause);
        any = true;
        clock.schedule(line::tick, AFTER_A_REFUSAL);
        return line;
    }

    /** Whether a server has refused a release lately. */
    boolean areRefused() {
        return any;
    }

    /** The line of this server's rate limit; {@code null} if it has shown none lately. */
    synchronized @Nullable Line limitOf(Object server) {
        return lines.values().stream().filter(line -> line.state == State.LIMITED && line.cause.server.equals(server))
                .findFirst().orElse(null);
    }

    /** The server has served a holder's release that waited in no line. */
    void callServed(Object server) {
        if (any) {
            synchronized (this) {
                lines.values().stream().filter(line -> line.cause.server.equals(server)).forEach(Line::callServed);
            }
        }
    }

    /** The releases that one server has refused with one error. */
    final class Line {

        private final Cause cause;
        private final Map<Urgency, Queue<Waiting>> waiting = new EnumMap<>(Urgency.class);
        private State state = State.REFUSING;
        private Duration pause = AFTER_A_REFUSAL;
        /** Whether the line was empty at the last turn. The next release to join is then sent at once. */
        private boolean spareTurn = true;
        private long calls;
        private long usedNanos;

        private Line(Cause cause) {
            this.cause = cause;
        }

        void join(Waiting release) {
            synchronized (RefusedReleases.this) {
                if (spareTurn || state == State.OPEN || lines.get(cause) != this) {
                    spareTurn = false;
                    call(release);
                } else {
                    waiting.computeIfAbsent(release.urgency(), first -> new ArrayDeque<>()).add(release);
                }
            }
        }

        void served(boolean freedKey) {
            synchronized (RefusedReleases.this) {
                pause = AFTER_A_SUCCESS;
                if (state == State.REFUSING) {
                    state = State.OPEN;
                    waiting.values().forEach(queue -> queue.forEach(this::call));
                    waiting.clear();
                } else if (freedKey || closing.isClosed()) { // closed locks have no calls to yield to
                    giveTurn();
                }
            }
        }

        private void refused() {
            usedNanos = clock.nanoTime();
            pause = AFTER_A_REFUSAL;
            if (state == State.OPEN) {
                state = State.LIMITED;
            }
        }

        /** Clean-ups must keep up with the calls that cause them. */
        private void callServed() {
            if (++calls % CALLS_PER_TURN == 0) {
                giveTurn();
            }
        }

        private void tick() {
            synchronized (RefusedReleases.this) {
                waiting.values().forEach(this::dismissThoseOver);
                giveTurn();
                if (spareTurn && (closing.isOver() || clock.nanoTime() - usedNanos > LINGER.toNanos())) {
                    lines.remove(cause);
                    any = !lines.isEmpty();
                } else {
                    boolean mayUseWholeLimit = state == State.LIMITED && closing.isClosed();
                    clock.schedule(this::tick, mayUseWholeLimit ? AFTER_A_SUCCESS : pause);
                }
            }
        }

        private void dismissThoseOver(Queue<Waiting> queue) {
            while (!queue.isEmpty() && queue.element().isOver()) {
                call(queue.remove());
            }
        }

        private void giveTurn() {
            Waiting next = waiting.values().stream().filter(queue -> !queue.isEmpty()).findFirst()
                    .map(Queue::remove).orElse(null);
            spareTurn = next == null;
            if (next != null) {
                call(next);
            }
        }

        /** Through the timer, so that no command is sent under the monitor. */
        private void call(Waiting release) {
            usedNanos = clock.nanoTime();
            clock.schedule(() -> release.takeTurn(this), Duration.ZERO);
        }
    }
}
