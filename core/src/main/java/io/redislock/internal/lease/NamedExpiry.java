package io.redislock.internal.lease;

import io.redislock.LockOptions;
import java.util.Objects;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The mark that {@link LockOptions#expiry(java.time.Duration)} leaves on options and their copies. A bare handle whose
 * options have one is a fixed lease. The value cannot tell that, because a call may name the default expiry. Defaults
 * are built with the same method, so their mark is removed before it reaches the engine.
 */
public final class NamedExpiry {

    /** Lets other packages reach the mark without a public method on the options. */
    public interface Access {

        @Nullable NamedExpiry markOf(LockOptions options);

        LockOptions withoutMark(LockOptions options);
    }

    private static volatile @Nullable Access access;

    /** How many expiries the options have had, each replacing the last. */
    private final int count;

    public NamedExpiry(@Nullable NamedExpiry replaced) {
        this.count = replaced == null ? 1 : replaced.count + 1;
    }

    /** {@link LockOptions} calls this before it has an instance. */
    public static void install(Access ofOptions) {
        access = ofOptions;
    }

    public static boolean isIn(LockOptions options) {
        return markOf(options) != null;
    }

    /** Returns equal options whose expiry does not count as named. */
    public static LockOptions asDefaults(LockOptions options) {
        return isIn(options) ? Objects.requireNonNull(access).withoutMark(options) : options;
    }

    /**
     * Removes the mark if the options have it from these defaults. Defaults that are built on each call have a new
     * mark each time, so they are recognized by their expiry and its count. A call's own expiry raises that count.
     */
    public static LockOptions withoutThatOf(Supplier<LockOptions> defaults, LockOptions options) {
        NamedExpiry mark = markOf(options);
        if (mark == null || options.aroundWork() == options) {
            return options;
        }
        LockOptions sample = defaults.get();
        NamedExpiry ofSample = markOf(sample);
        boolean inherited = ofSample == mark || ofSample != null && ofSample.count == mark.count
                && sample.expiry().equals(options.expiry()) && markOf(defaults.get()) != ofSample;
        return inherited ? asDefaults(options) : options;
    }

    /** The defaults of a mock are {@code null}, and the engine reports null options itself. */
    private static @Nullable NamedExpiry markOf(@Nullable LockOptions options) {
        return options == null ? null : Objects.requireNonNull(access).markOf(options);
    }
}
