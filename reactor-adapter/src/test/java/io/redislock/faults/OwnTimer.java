package io.redislock.faults;

import java.time.Duration;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/** The timer of the callers and their work, which must go on while the shared schedulers are occupied. */
final class OwnTimer {

    static final String NAME = "callers-timer";
    static final int SIZE = 2;
    static final Scheduler THREADS = Schedulers.newParallel(NAME, SIZE, true);

    private OwnTimer() {
    }

    static Mono<Long> delay(Duration time) {
        return Mono.delay(time, THREADS);
    }
}
