package io.redislock.reactor.internal.lettuce.cluster;

import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;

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
            Time.SYSTEM.timers().schedule(this::run);
        }
    }

    private void run() {
        int served = requests.get();
        try {
            task.run();
        } finally {
            Time.SYSTEM.delay(PAUSE).filter(tick -> requests.addAndGet(-served) > 0).subscribe(tick -> run());
        }
    }
}
