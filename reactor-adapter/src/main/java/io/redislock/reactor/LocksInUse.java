package io.redislock.reactor;

import io.redislock.LocalHold;
import io.redislock.internal.protocol.WireText;
import java.time.Duration;
import java.util.List;

/**
 * What a process held and waited for at one moment, as {@link ReactiveRedisLocks#inUse()} saw it. It has no owner
 * values, so it can be shown.
 *
 * @param held the locks that it held, but for those of {@link ReactiveRedisLocks#take}
 * @param waiting the keys that callers waited for
 */
public record LocksInUse(List<LocalHold> held, List<Waiting> waiting) {

    /**
     * A key that was waited for.
     *
     * @param key the key as the caller gave it
     * @param callers how many waited
     * @param longest how long the first of them had waited
     */
    public record Waiting(String key, int callers, Duration longest) {

        /** {@return the components, with the key quoted, escaped and shortened for a log} */
        @Override
        public final String toString() {
            return "Waiting[key=" + WireText.shown(key) + ", callers=" + callers + ", longest=" + longest + ']';
        }
    }
}
