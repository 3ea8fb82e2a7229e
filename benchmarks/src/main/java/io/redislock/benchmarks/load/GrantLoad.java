package io.redislock.benchmarks.load;

import java.util.List;
import java.util.concurrent.atomic.LongAccumulator;
import java.util.function.Function;

import io.redislock.benchmarks.clients.LockClient;
import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.results.Results;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.Setting;
import reactor.core.publisher.Mono;

/**
 * Many who want one key again as soon as they have released it.
 *
 * @param perSecond grants per second
 * @param worstWaitMillis the longest time from asking to holding
 */
public record GrantLoad(double perSecond, double worstWaitMillis) {

    /** They hold it for no time. */
    public static GrantLoad on(LockClient client, String key, int waiters, double seconds) {
        return measure(waiters, seconds, held -> client.acquire(key).flatMap(grant -> {
            held.run();
            return grant.release().then();
        }));
    }

    /** They do this work under it. */
    public static GrantLoad withLock(LockClient client, String key, Mono<?> work, int callers, double seconds) {
        return measure(callers, seconds, held -> client.withLock(key, Mono.fromRunnable(held).then(work)));
    }

    /** @param step of a caller, who runs what it is given as soon as the lock is held */
    private static GrantLoad measure(int callers, double seconds, Function<Runnable, Mono<?>> step) {
        LongAccumulator worst = new LongAccumulator(Math::max, 0);
        double perSecond = Load.perSecond(callers, seconds, caller -> () -> {
            long asked = System.nanoTime();
            return step.apply(() -> worst.accumulate(System.nanoTime() - asked)).then(Mono.just(true));
        });
        return new GrantLoad(perSecond, worst.get() / 1e6);
    }

    /** The median and the worst of several turns. */
    public static void addRows(Results results, String suite, LockLibrary library, Setting setting,
            List<GrantLoad> turns) {
        results.add(Row.of(suite, "grants", library, setting,
                Samples.median(turns.stream().map(GrantLoad::perSecond).toList()), "grants/s"));
        results.add(Row.of(suite, "worst wait", library, setting,
                turns.stream().mapToDouble(GrantLoad::worstWaitMillis).max().orElseThrow(), "ms"));
    }
}
