package io.redislock.reactor.internal.composed;

import io.redislock.LockOptions;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/** One wait for a series of acquisitions. It travels in their context, because only the engine has the clock. */
public final class WaitBudget {

    private final LockOptions options;
    private Duration spent = Duration.ZERO;

    WaitBudget(LockOptions options) {
        this.options = options;
    }

    /** The budget of an acquisition with this context; {@code null} for a single key. */
    public static @Nullable WaitBudget of(ContextView context) {
        return context.getOrDefault(WaitBudget.class, null);
    }

    Context addTo(ContextView context) {
        return Context.of(context).put(WaitBudget.class, this);
    }

    public void spend(Duration waited) {
        spent = spent.plus(waited);
    }

    /** The options of the next acquisition, which gets one attempt even when nothing is left. */
    LockOptions remaining() {
        if (spent.isZero()) {
            return options;
        }
        Duration retries = durationOfRetries();
        Duration left = options.waitAtMost().filter(wait -> wait.compareTo(retries) < 0).orElse(retries).minus(spent);
        return options.waitAtMost(left.isNegative() ? Duration.ZERO : left);
    }

    /** Without jitter. Counted in doubles, which saturate when they are cast. */
    private Duration durationOfRetries() {
        double delay = options.retryDelay().toNanos();
        double longest = Math.max(delay, options.maxRetryDelay().toNanos());
        double sum = 0;
        long retries = options.maxRetries();
        while (retries > 0 && delay < longest) {
            sum += delay;
            delay *= 2;
            retries--;
        }
        return Duration.ofNanos((long) (sum + retries * longest));
    }
}
