package io.redislock.reactor.internal.lettuce.cluster;

import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Runs a task on the timer thread, and combines a burst of requests into few runs. The first request runs the task at
 * once. If more requests arrive during that run or the pause after it, the task runs once more after the pause.
 */
final class CoalescingTask {

    private static final Duration MIN_RUN_INTERVAL = Duration.ofMillis(200);

    private final AtomicInteger pendingRequests = new AtomicInteger();
    private final Runnable task;

    CoalescingTask(Runnable task) {
        this.task = task;
    }

    void requestRun() {
        if (pendingRequests.getAndIncrement() == 0) {
            TimeSource.SYSTEM.timerScheduler().schedule(this::runTask);
        }
    }

    private void runTask() {
        int served = pendingRequests.get();
        try {
            task.run();
        } finally {
            TimeSource.SYSTEM.delay(MIN_RUN_INTERVAL).filter(tick -> pendingRequests.addAndGet(-served) > 0)
                    .subscribe(tick -> runTask());
        }
    }
}
