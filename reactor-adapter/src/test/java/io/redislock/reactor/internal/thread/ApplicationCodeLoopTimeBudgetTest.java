package io.redislock.reactor.internal.thread;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;

class ApplicationCodeLoopTimeBudgetTest {

    private static final Runnable NOTHING = () -> { };

    private final List<Runnable> nextTurn = new ArrayList<>();

    @Test
    void budgetLastsForOneLoopIteration() {
        onALoop(() -> {
            assertThat(ApplicationCodeLoopTimeBudget.tryRunWithinBudget("slow",
                    ApplicationCodeLoopTimeBudgetTest::useItUp)).isTrue();
            assertThat(ApplicationCodeLoopTimeBudget.tryRunWithinBudget("next", NOTHING)).isFalse();

            assertThat(nextTurn).singleElement().satisfies(Runnable::run);

            assertThat(ApplicationCodeLoopTimeBudget.tryRunWithinBudget("next", NOTHING)).isTrue();
        });
    }

    @Test
    void nestedSignalIsPartOfTheOuterOne() {
        onALoop(() -> ApplicationCodeLoopTimeBudget.tryRunWithinBudget("outer", () -> {
            ApplicationCodeLoopTimeBudget.tryRunWithinBudget("inner", ApplicationCodeLoopTimeBudgetTest::useItUp);

            assertThat(ApplicationCodeLoopTimeBudget.tryRunWithinBudget("inner", NOTHING)).isTrue();
            assertThat(ApplicationCodeLoopTimeBudget.getOrCreateForEventLoop(nextTurn::add).lockKeyOfRunningCode())
                    .isEqualTo("outer");
        }));
    }

    @Test
    void otherThreadsHaveNoLimit() {
        ApplicationCodeLoopTimeBudget.tryRunWithinBudget("slow", ApplicationCodeLoopTimeBudgetTest::useItUp);

        assertThat(ApplicationCodeLoopTimeBudget.tryRunWithinBudget("next", NOTHING)).isTrue();
    }

    private void onALoop(Runnable test) {
        assertThat(CompletableFuture.runAsync(() -> {
            ApplicationCodeLoopTimeBudget.getOrCreateForEventLoop(nextTurn::add);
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
