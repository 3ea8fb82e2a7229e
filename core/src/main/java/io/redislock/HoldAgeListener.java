package io.redislock;

import java.time.Duration;
import java.util.function.Function;

/**
 * A listener that can also sample how long locks have been held, for example to feed a gauge. Events alone cannot show
 * that, because work that is stuck under a lock causes no event.
 */
public interface HoldAgeListener extends LockListener {

    /**
     * Receives the function that reports the age of the oldest held lock. Each {@code ReactiveRedisLocks} that is built
     * with this listener calls this method once. That {@code ReactiveRedisLocks} keeps a strong reference to the
     * function, so the listener may store the function in a weak reference.
     *
     * @param oldestHold a function that takes a {@link LockOptions#name(String) lock name} and returns for how long the
     *     oldest lock with that name has been held, or zero if none is held. The function visits every held lock, and
     *     sends no command to Redis.
     */
    void attached(Function<String, Duration> oldestHold);
}
