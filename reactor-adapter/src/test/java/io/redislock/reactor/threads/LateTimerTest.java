package io.redislock.reactor.threads;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.internal.time.Deadline;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** A timer that has fallen behind, as in a surge, still takes its work in order. Only the real one can fall behind. */
class LateTimerTest {

    private static final Duration NOMINAL_DELAY = Duration.ofMillis(1);

    private final Deadlines deadlines = new Deadlines(TimeSource.SYSTEM);
    private final List<String> fired = new CopyOnWriteArrayList<>();
    private final AtomicBoolean behind = new AtomicBoolean(true);

    @AfterEach
    void catchUp() {
        behind.set(false);
    }

    @Test
    void overdueDeadlineKeepsItsPlaceWhenAnotherIsSet() {
        TimeSource.SYSTEM.schedule(() -> {
            while (behind.get()) {
                // BlockHound would report any kind of waiting, even a spin hint.
            }
        }, Duration.ZERO);
        deadlines.set(running(() -> fired.add("renewal")), NOMINAL_DELAY);
        long start = System.nanoTime();
        Await.until("it is long overdue", () -> System.nanoTime() - start > Duration.ofMillis(600).toNanos());
        TimeSource.SYSTEM.schedule(() -> fired.add("later task"), Duration.ZERO);

        deadlines.set(running(() -> { }), NOMINAL_DELAY);
        behind.set(false);

        Await.until("both have run", () -> fired.size() == 2);
        assertThat(fired).containsExactly("renewal", "later task");
    }

    @Test
    void queueThatNeverRunsDryLetsOtherTasksRun() {
        deadlines.set(new Deadline() {
            @Override
            protected void due() {
                if (behind.get()) {
                    deadlines.set(this, NOMINAL_DELAY, Duration.ZERO);
                }
                if (fired.isEmpty()) {
                    fired.add("timeout");
                    TimeSource.SYSTEM.schedule(() -> fired.add("renewal"), Duration.ZERO);
                }
            }
        }, NOMINAL_DELAY);

        Await.until("the other task runs", () -> fired.contains("renewal"));
    }

    private static Deadline running(Runnable task) {
        return new Deadline() {
            @Override
            protected void due() {
                task.run();
            }
        };
    }
}
