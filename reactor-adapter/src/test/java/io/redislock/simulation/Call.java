package io.redislock.simulation;

import static io.redislock.simulation.SimulationLoop.NEVER;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.work.UndecoratedGrantedLock;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/** A call, or one term of a candidate, as the application has seen it. What has not happened is at {@code NEVER}. */
final class Call {

    enum Form { WITH_LOCK, WITH_LOCK_MANY, CALLABLE, ACQUIRE, USING_WHEN, WITH_LOCKS, LEADER, TAKE, FLIGHT }

    /** How a call of the form {@code ACQUIRE} holds its handle. */
    enum Handle { UNDER_REACTORS_USING_WHEN, BARE, BARE_WITH_NAMED_EXPIRY }

    final SimulatedInstance instance;
    final Form form;
    /** Sorted. */
    final List<String> keys;
    final LockOptions options;
    /** The call whose work has made this one, if any. */
    final Call outer;
    final List<Call> nested = new ArrayList<>();
    /** When its process was stopped, and until when the lock then said that it was held. */
    final TreeMap<Long, Long> deadlines = new TreeMap<>();

    int number;
    /** Whether its work lasts for the whole run. */
    boolean lasting;
    long began = NEVER;
    long granted = NEVER;
    long workEnded = NEVER;
    long cancelled = NEVER;
    /** When its own caller gave it up, as opposed to the end of the work around it. */
    long unwanted = NEVER;
    long ended = NEVER;
    /** Whether the work was cancelled. */
    boolean cutOff;
    /** Until when an extension has promised the lock. */
    long extendedUntil;
    /** When a lookup of a flight's caller first missed. */
    long missed = NEVER;
    /** When its flight, with the lock, found that it need not compute. */
    long foundUnderLock = NEVER;
    boolean workFailed;
    /** The call that has computed what a flight's caller got. */
    Call value;
    Throwable error;
    Map<String, RedisLock> locks = Map.of();

    Call(SimulatedInstance instance, Form form, List<String> keys, LockOptions options, Call outer) {
        this.instance = instance;
        this.form = form;
        this.keys = keys;
        this.options = options;
        this.outer = outer;
    }

    String key() {
        return keys.get(0);
    }

    boolean wasGranted() {
        return granted != NEVER;
    }

    long waitEnded() {
        return Math.min(granted, Math.min(cancelled, ended));
    }

    /** When the work, and all work nested in it, had ended. */
    long allWorkEnded() {
        long last = wasGranted() ? workEnded : waitEnded();
        for (Call inner : nested) {
            last = Math.max(last, inner.allWorkEnded());
        }
        return last;
    }

    /** When the call had no more claim to its keys. */
    long claimEnded() {
        return wasGranted() ? heldUntil(allWorkEnded()) : allWorkEnded();
    }

    /** Until when the options keep others out, if the work ends at this time. */
    long heldUntil(long end) {
        return Math.max(granted + options.holdAtLeast().toNanos(),
                end == NEVER ? NEVER : end + options.holdAfter().toNanos());
    }

    /** The innermost enclosing call for this key, if any. */
    Call enclosing(String key) {
        return outer == null || outer.keys.contains(key) ? outer : outer.enclosing(key);
    }

    boolean joins(String key) {
        return options.isReentrant() ? enclosing(key) != null
                : locks.get(key) instanceof UndecoratedGrantedLock lock && lock.hasJoined()
                        && readerToJoin(key) != null;
    }

    /** The innermost enclosing call whose read lock can serve this one, if this is a reader without a minimum hold. */
    Call readerToJoin(String key) {
        if (!options.isReadLock() || !options.holdAtLeast().isZero() || !options.holdAfter().isZero()) {
            return null;
        }
        Call around = enclosing(key);
        while (around != null && (around.joins(key) || !around.options.isReadLock()
                || options.isFenced() && !around.options.isFenced()
                || !RequiredReplicas.of(options).areCoveredBy(around.options))) {
            around = around.enclosing(key);
        }
        return around;
    }

    boolean isExclusive() {
        return !options.isReadLock() && options.permits().isEmpty();
    }

    boolean excludes(Call other) {
        return isExclusive() || other.isExclusive() || options.isReadLock() != other.options.isReadLock();
    }

    int limit() {
        return options.permits().orElse(options.isReadLock() ? 1_000 : 1);
    }

    boolean fitsBeside(List<Call> holders) {
        return holders.size() < limit() && holders.stream().noneMatch(this::excludes);
    }

    /** It is not drawn, so that the seeds of rare races keep their other draws. */
    Handle handle() {
        return Handle.values()[number % Handle.values().length];
    }

    /** Empty if the lease is not renewed. */
    Optional<Duration> maxHold() {
        return switch (form) {
            case LEADER -> Optional.of(Duration.ofNanos(NEVER));
            case TAKE -> options.maxHold();
            case ACQUIRE -> (handle() == Handle.BARE_WITH_NAMED_EXPIRY ? options : options.aroundWork()).maxHold();
            default -> options.aroundWork().maxHold();
        };
    }

    /** For how long it waits at least, if the key stays busy. */
    long leastPatience() {
        return patience(-options.jitter());
    }

    long mostPatience() {
        return patience(options.jitter());
    }

    private long patience(double jitter) {
        long limit = options.waitAtMost().map(Duration::toNanos).orElse(NEVER);
        long shortest = options.retryDelay().toNanos();
        long delay = shortest;
        long longest = Math.max(delay, options.maxRetryDelay().toNanos());
        long sum = 0;
        for (long retry = 0; retry < options.maxRetries() && sum < limit; retry++) {
            sum += Math.max(shortest, Math.min(delay + (long) (delay * jitter), longest));
            delay = Math.min(2 * delay, longest);
        }
        return Math.min(sum, limit);
    }

    @Override
    public String toString() {
        return "#" + number + "(" + instance + " " + form + " " + String.join("+", keys)
                + (options.isReadLock() ? " read" : isExclusive() ? "" : " of " + limit())
                + (outer == null ? "" : " in #" + outer.number) + ")";
    }
}
