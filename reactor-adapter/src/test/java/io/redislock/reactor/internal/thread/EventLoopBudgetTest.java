package io.redislock.reactor.internal.thread;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;

class EventLoopBudgetTest {

    private static final Runnable NOTHING = () -> { };

    private final List<Runnable> nextTurn = new ArrayList<>();

    @Test
    void budgetLastsForOneLoopIteration() {
        onALoop(() -> {
            assertThat(EventLoopBudget.tryRunWithinBudget("slow",
                    EventLoopBudgetTest::useItUp)).isTrue();
            assertThat(EventLoopBudget.tryRunWithinBudget("next", NOTHING)).isFalse();

            assertThat(nextTurn).singleElement().satisfies(Runnable::run);

            assertThat(EventLoopBudget.tryRunWithinBudget("next", NOTHING)).isTrue();
        });
    }

    @Test
    void nestedSignalIsPartOfTheOuterOne() {
        onALoop(() -> EventLoopBudget.tryRunWithinBudget("outer", () -> {
            EventLoopBudget.tryRunWithinBudget("inner", EventLoopBudgetTest::useItUp);

            assertThat(EventLoopBudget.tryRunWithinBudget("inner", NOTHING)).isTrue();
            assertThat(EventLoopBudget.getOrCreateForEventLoop(nextTurn::add).lockKeyOfRunningCode())
                    .isEqualTo("outer");
        }));
    }

    @Test
    void otherThreadsHaveNoLimit() {
        EventLoopBudget.tryRunWithinBudget("slow", EventLoopBudgetTest::useItUp);

        assertThat(EventLoopBudget.tryRunWithinBudget("next", NOTHING)).isTrue();
    }

    private void onALoop(Runnable test) {
        assertThat(CompletableFuture.runAsync(() -> {
            EventLoopBudget.getOrCreateForEventLoop(nextTurn::add);
            test.run();
        }, task -> new Thread(task).start())).succeedsWithin(Await.PATIENCE);
    }

    private static void useItUp() {
        long end = System.nanoTime() + Duration.ofMillis(51).toNanos();
        while (System.nanoTime() < end) {
            LockSupport.parkNanos(end - System.nanoTime());
        }
    }
}
