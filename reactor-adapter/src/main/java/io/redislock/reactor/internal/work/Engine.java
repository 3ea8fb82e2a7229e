package io.redislock.reactor.internal.work;

import io.redislock.reactor.internal.time.Time;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * What the locks that serve an acquisition offer to the operators above them. Those operators call the public API, with
 * any decorators in between, so they cannot ask for it. The locks hand it to whom the {@link CallContext} names.
 *
 * @param spareCalls how many calls the locks can take at present without crowding out others
 */
public record Engine(Time time, LongSupplier spareCalls, Phase closing) {

    /** How far closing has come. */
    @FunctionalInterface
    public interface Phase {

        /** @param nested see {@link CallContext#isNested} */
        boolean refusesLock(boolean nested);
    }

    /** For locks that have no engine behind them, or none yet. */
    public static Engine absent(Time time, BooleanSupplier closed) {
        return new Engine(time, () -> 0, nested -> closed.getAsBoolean());
    }
}
