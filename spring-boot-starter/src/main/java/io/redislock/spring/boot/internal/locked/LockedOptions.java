package io.redislock.spring.boot.internal.locked;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.WireText;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.internal.Findings;
import io.redislock.spring.boot.internal.Mistake;
import io.redislock.spring.boot.internal.properties.PropertyValueChecks;
import java.time.Duration;
import java.util.function.BiFunction;
import java.util.function.UnaryOperator;
import org.springframework.boot.convert.DurationStyle;

/**
 * Turns the attributes of {@link Locked} into options, and checks them. That happens twice: on the library's defaults
 * when the bean is created, and at the first call, when those of the locks bean are known.
 *
 * @param finishesByProperty whether {@code redislock.finish-methods-on-cancel} applies to the method
 */
record LockedOptions(Locked locked, UnaryOperator<String> placeholders, boolean finishesByProperty,
        boolean dropsPooledBuffers, Findings findings) {

    /** The default of {@link Locked#permits()}. Not 0 or -1, which someone might write to mean none or unlimited. */
    private static final int PERMITS_NOT_SET = Integer.MIN_VALUE;

    LockOptions onLibraryDefaults() {
        return on(LockOptions.defaults(), !locked.expiry().isEmpty());
    }

    LockOptions on(LockOptions defaults) {
        return on(defaults, true);
    }

    private LockOptions on(LockOptions defaults, boolean expiryIsKnown) {
        LockOptions options = locked.skipIfBusy() ? defaults.noWait() : defaults;
        options = locked.name().isEmpty() ? options : options.name(locked.name());
        options = locked.fenced() ? options.fenced() : options;
        options = locked.finishOnCancel() || finishesByProperty ? options.finishOnCancel() : options;
        options = locked.stopOnCancel() || dropsPooledBuffers && !options.isFinishOnCancel() ? options.stopOnCancel()
                : options;
        options = locked.reentrant() ? options.reentrant() : options;
        options = shared(options);
        options = with(options, "expiry", locked.expiry(), LockOptions::expiry);
        options = with(options, "waitAtMost", locked.waitAtMost(), LockOptions::waitAtMost);
        options = with(options, "autoRenew", locked.autoRenew(), LockOptions::autoRenew);
        options = with(options, "holdAfter", locked.holdAfter(), LockOptions::holdAfter);
        options = with(options, "atLeast", locked.atLeast(), LockOptions::holdAtLeast);
        if (expiryIsKnown && !locked.autoRenew().isEmpty()
                && options.maxHold().orElseThrow().compareTo(options.expiry()) <= 0) {
            findings.report(Mistake.SHORT_HOLD, "autoRenew is the maximum hold, not the renewal interval: work is "
                    + "cancelled after " + options.maxHold().orElseThrow() + ", within the first expiry of "
                    + options.expiry(), "Remove it, or set it to the longest time that work may take.");
        }
        if (dropsPooledBuffers && options.isFinishOnCancel()) {
            findings.report(Mistake.POOLED_BUFFERS,
                    "it finishes on cancel and returns buffers, so pooled ones leak when a client disconnects",
                    "Return byte[] in place of each buffer. If the method only reads, you can instead set "
                            + "stopOnCancel = true, without finishOnCancel.");
        }
        return options;
    }

    private LockOptions shared(LockOptions soFar) {
        try {
            LockOptions options = locked.readLock() ? soFar.readLock() : soFar;
            return locked.permits() == PERMITS_NOT_SET ? options : options.permits(locked.permits());
        } catch (IllegalArgumentException bad) {
            throw findings.invalid(String.valueOf(bad.getMessage()),
                    "Set either permits, to the number of calls that may run at a time, or readLock, or neither.", bad);
        }
    }

    private LockOptions with(LockOptions soFar, String attribute, String text,
            BiFunction<LockOptions, Duration, LockOptions> setter) {
        if (text.isEmpty()) {
            return soFar;
        }
        String written = attribute + " = " + WireText.shown(text);
        try {
            String value = placeholders.apply(text);
            if (PropertyValueChecks.lacksUnit(value)) {
                findings.report(Mistake.MISSING_UNIT, PropertyValueChecks.looksLikeSeconds(value),
                        written + " is read as " + value + " milliseconds",
                        "Add a unit: " + value + "s or " + value + "ms.");
            }
            return setter.apply(soFar, DurationStyle.detectAndParse(value));
        } catch (IllegalArgumentException bad) {
            throw findings.invalid(written + " is invalid: " + bad.getMessage(), (attribute.equals("autoRenew")
                    ? "The lock is always renewed, and autoRenew is the longest time that the work may take. " : "")
                    + "Write a duration that is allowed there, such as 30s or PT30S, or the placeholder of a property "
                    + "that is set.", bad);
        }
    }
}
