package io.redislock.reactor.internal.lettuce.cluster;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** Runs a task in the background once for a burst of requests: at once, and after a pause if more have come since. */
final class Throttle {

    private static final Duration PAUSE = Duration.ofMillis(200);

    private final AtomicInteger requests = new AtomicInteger();
    private final Runnable task;

    Throttle(Runnable task) {
        this.task = task;
    }

    void request() {
        if (requests.getAndIncrement() == 0) {
            Schedulers.parallel().schedule(this::run);
        }
    }

    private void run() {
        int served = requests.get();
        try {
            task.run();
        } finally {
            Mono.delay(PAUSE).filter(tick -> requests.addAndGet(-served) > 0).subscribe(tick -> run());
        }
    }
}
