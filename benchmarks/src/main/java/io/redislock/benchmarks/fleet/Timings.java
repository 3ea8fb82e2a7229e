package io.redislock.benchmarks.fleet;

import io.redislock.benchmarks.load.Load;
import io.redislock.benchmarks.results.Samples;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import java.util.stream.Stream;
import reactor.core.publisher.Mono;

/** Measures single calls. Each measurement follows a warm-up of half its length. */
final class Timings {

    /** Enough for a waiter to subscribe. */
    private static final double WAITING_SECONDS = 0.01;
    private static final int TURNS = 20;

    private Timings() {}

    /** The median time from the end of one instance's work to the start of the other's. */
    @SuppressWarnings("ReturnValueIgnored") // The warm-up is only awaited.
    static double handOverMillis(List<Instances.Instance> pair, double seconds) {
        Demand warmUp = new Demand(Experiment.after(0), Experiment.after(seconds / 2), 0, Demand.LOOP, 0);
        pair.stream().map(warmUp::start).toList().forEach(Supplier::get);
        List<Double> millis = new ArrayList<>();
        for (long until = Experiment.after(seconds); System.nanoTime() < until;) {
            Runnable release = Experiment.hold(pair.get(0));
            AtomicLong granted = new AtomicLong();
            var waiter = pair.get(1).withLock(Mono.fromRunnable(() -> granted.set(System.nanoTime()))).toFuture();
            Load.sleep(WAITING_SECONDS);
            long released = System.nanoTime();
            release.run();
            waiter.join();
            millis.add((granted.get() - released) / 1e6);
        }
        return Samples.median(millis);
    }

    /** The median ratio of the two instances' uncontended cycles, in alternating turns. */
    static double relativeRate(Instances.Instance measured, Instances.Instance baseline, double seconds) {
        double turn = seconds / (2 * TURNS);
        List<Double> ratios = Stream.generate(() -> (double) cycles(measured, turn) / cycles(baseline, turn))
                .limit(TURNS / 2 + TURNS).toList();
        return Samples.median(ratios.subList(TURNS / 2, ratios.size()));
    }

    private static long cycles(Instances.Instance instance, double seconds) {
        long until = Experiment.after(seconds);
        return instance.withLock(Mono.empty()).thenReturn(true).repeat(() -> System.nanoTime() < until).count()
                .blockOptional().orElseThrow();
    }
}
