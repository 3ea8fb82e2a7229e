package io.redislock.faults;

import java.time.Duration;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/** The timer of the callers and their work, which must go on while the shared schedulers are occupied. */
final class CallerTimer {

    static final String THREAD_NAME = "callers-timer";
    static final int THREAD_COUNT = 2;
    static final Scheduler SCHEDULER = Schedulers.newParallel(THREAD_NAME, THREAD_COUNT, true);

    private CallerTimer() {
    }

    static Mono<Long> delay(Duration time) {
        return Mono.delay(time, SCHEDULER);
    }

    /** Drops no error that races with the timeout. */
    static <T> Mono<T> timeout(Mono<T> source, Duration limit) {
        return source.materialize().timeout(limit, SCHEDULER).dematerialize();
    }
}
