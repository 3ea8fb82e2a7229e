package io.redislock.reactor.internal.time;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;

class LoopBudgetTest {

    private static final Runnable NOTHING = () -> { };

    private final List<Runnable> nextTurn = new ArrayList<>();

    @Test
    void budgetLastsForOneTurn() {
        onALoop(() -> {
            assertThat(LoopBudget.tryRun("slow", LoopBudgetTest::useItUp)).isTrue();
            assertThat(LoopBudget.tryRun("next", NOTHING)).isFalse();

            assertThat(nextTurn).singleElement().satisfies(Runnable::run);

            assertThat(LoopBudget.tryRun("next", NOTHING)).isTrue();
        });
    }

    @Test
    void nestedSignalIsPartOfTheOuterOne() {
        onALoop(() -> LoopBudget.tryRun("outer", () -> {
            LoopBudget.tryRun("inner", LoopBudgetTest::useItUp);

            assertThat(LoopBudget.tryRun("inner", NOTHING)).isTrue();
            assertThat(LoopBudget.of(nextTurn::add).runningKey()).isEqualTo("outer");
        }));
    }

    @Test
    void otherThreadsHaveNoLimit() {
        LoopBudget.tryRun("slow", LoopBudgetTest::useItUp);

        assertThat(LoopBudget.tryRun("next", NOTHING)).isTrue();
    }

    private void onALoop(Runnable test) {
        assertThat(CompletableFuture.runAsync(() -> {
            LoopBudget.of(nextTurn::add);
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
