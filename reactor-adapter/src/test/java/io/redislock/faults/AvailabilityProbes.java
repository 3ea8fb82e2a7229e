package io.redislock.faults;

import io.redislock.LockOptions;
import io.redislock.faults.Event.Kind;
import io.redislock.reactor.ReactiveRedisLocks;
import java.time.Duration;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Function;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * Asks for free locks and runs the {@link PlainLettuceControl} in the same slot, and records both for
 * {@link NeedlessOutageCheck}.
 */
final class AvailabilityProbes implements AutoCloseable {

    static final Duration CONTROL_PERIOD = Duration.ofMillis(250);

    /** Twice the longest round trip. A slower answer means that something stood still. */
    private static final Duration CONTROL_TIMEOUT = LatencyInjector.MAX_ROUND_TRIP.multipliedBy(2);
    private static final Duration PROBE_PERIOD = Duration.ofMillis(400);

    private final Disposable.Composite running = Disposables.composite();
    private final Function<String, Mono<?>> acquisition;
    private final Function<String, Mono<?>> script;
    private final Recorder recorder;

    /** Both functions take a key that nobody else uses. */
    AvailabilityProbes(Function<String, Mono<?>> acquisition, Function<String, Mono<?>> script, Recorder recorder) {
        this.acquisition = acquisition;
        this.script = script;
        this.recorder = recorder;
    }

    static Function<String, Mono<?>> acquisitionOf(ReactiveRedisLocks locks, Topology topology) {
        LockOptions options = topology.options().noWait().commandTimeout(Duration.ofSeconds(10));
        return key -> locks.acquireOrFail(key, options).doOnNext(lock -> lock.release().subscribe());
    }

    /** Watches the slot of this key. No probe waits for another, except for the first, which loads the classes. */
    void startProbing(String key) {
        Mono<Void> probe = runAndRecord(Kind.PROBE, key, acquisition);
        Mono<Void> control = runAndRecord(Kind.CONTROL, key,
                script.andThen(reply -> CallerTimer.timeout(reply, CONTROL_TIMEOUT)));
        running.add(probe.thenMany(Flux.merge(
                CallerTimer.delay(PROBE_PERIOD).repeat().flatMap(tick -> probe),
                control.and(CallerTimer.delay(CONTROL_PERIOD)).repeat())).subscribe());
    }

    private Mono<Void> runAndRecord(Kind kind, String key, Function<String, Mono<?>> action) {
        return Mono.defer(() -> action.apply("{" + key + "}" + ThreadLocalRandom.current().nextLong()))
                .thenReturn(Event.NOTHING)
                .onErrorResume(failure -> Mono.just(failure.toString()))
                .doOnNext(note -> recorder.write(new Event("", System.nanoTime(), kind, 0, key, 0, note)))
                .then();
    }

    @Override
    public void close() {
        running.dispose();
    }
}
