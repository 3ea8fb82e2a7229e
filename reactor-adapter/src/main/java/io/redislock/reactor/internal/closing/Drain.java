package io.redislock.reactor.internal.closing;

import io.redislock.reactor.internal.time.Durations;
import java.time.Duration;
import reactor.util.context.ContextView;

/**
 * How long one closing lets running work finish. The default must fit into Kubernetes' grace period of 30 s, together
 * with whatever a framework has waited for before.
 *
 * @param forStreams the part of the timeout for which work that may be endless is awaited
 */
public record Drain(Duration timeout, Duration forStreams) {

    /** The key for a {@code Duration} in the context of {@code close()}: how long the application has been stopping. */
    public static final String STOPPING_FOR = Drain.class.getName() + ".stoppingFor";

    /**
     * The key under which a caller of {@code close()} may put a {@code Consumer<String>} into its context. If there are
     * locks that a drain waits for, the consumer gets the key of the oldest.
     */
    public static final String ON_WORK_TO_DRAIN = Drain.class.getName() + ".onWorkToDrain";

    public static final Duration DEFAULT_TIMEOUT = Duration.ofSeconds(20);
    /** How often overdue streams are checked for being the last work. */
    public static final Duration CHECK_INTERVAL = Duration.ofMillis(200);

    private static final Duration DEFAULT_FOR_STREAMS = Duration.ofSeconds(5);
    private static final Duration SHORTEST = Duration.ofSeconds(2);

    /** @param chosen whether the application has set the timeout, which then applies as it is */
    public static Drain of(Duration timeout, boolean chosen, ContextView closer) {
        Duration spent = closer.<Duration>getOrEmpty(STOPPING_FOR).orElse(Duration.ZERO);
        return chosen ? new Drain(timeout, timeout)
                : new Drain(left(DEFAULT_TIMEOUT, spent, timeout), left(DEFAULT_FOR_STREAMS, spent, timeout));
    }

    private static Duration left(Duration budget, Duration spent, Duration limit) {
        return Durations.min(limit, Durations.max(budget.minus(spent), SHORTEST));
    }
}
