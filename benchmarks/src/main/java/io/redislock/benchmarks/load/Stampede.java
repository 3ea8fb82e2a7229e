package io.redislock.benchmarks.load;

import io.redislock.benchmarks.clients.LockClient;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * Callers on several instances that all miss one entry of a cache.
 *
 * @param lastAnswer the time until all have the value, divided by that of a build
 * @param grants how often the lock was acquired
 */
public record Stampede(double lastAnswer, int grants, int builds) {

    public static final int CALLERS = 900;
    public static final Duration BUILD = Duration.ofMillis(200);
    private static final Duration READ = Duration.ofMillis(1);

    /** How a caller gets the value. */
    public interface Recipe {
        Mono<String> get(LockClient client, String key, Mono<String> lookup, Mono<String> build);
    }

    public static Stampede on(List<LockClient> instances, Recipe recipe) {
        String key = "benchmark:stampede:" + UUID.randomUUID();
        AtomicReference<@Nullable String> cache = new AtomicReference<>();
        AtomicInteger reads = new AtomicInteger();
        AtomicInteger builds = new AtomicInteger();
        Mono<String> lookup = Mono.delay(READ).doOnNext(due -> reads.incrementAndGet()).mapNotNull(due -> cache.get());
        Mono<String> build = Mono.delay(BUILD).map(due -> "report " + builds.incrementAndGet()).doOnNext(cache::set);

        long start = System.nanoTime();
        Long answers = Flux.range(0, CALLERS)
                .flatMap(caller -> recipe.get(instances.get(caller % instances.size()), key, lookup, build), CALLERS)
                .count().block(Duration.ofMinutes(1));
        double lastAnswer = (double) (System.nanoTime() - start) / BUILD.toNanos();
        if (answers == null || answers != CALLERS) {
            throw new IllegalStateException("Only " + answers + " of " + CALLERS + " callers got the value");
        }
        // Each caller reads once without the lock, and each grant leads to one more read.
        return new Stampede(lastAnswer, reads.get() - CALLERS, builds.get());
    }
}
