package io.redislock.reactor.threads;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.reactor.support.VirtualLocks;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import reactor.core.scheduler.Schedulers;

/** A configured scheduler that starts a task only when the test says so, in virtual time. */
@Tag("slow")
@Tag("versions")
class WaitingHolderTest {

    private static final String WARNING = "for a thread";

    private final VirtualLocks virtual = new VirtualLocks();
    private final LoggedLines log = new LoggedLines();
    private final Queue<Runnable> tasks = new ArrayDeque<>();
    private final ReactiveRedisLocks locks = virtual.locksOn(Schedulers.fromExecutor(tasks::add));

    @AfterEach
    void close() {
        runAll();
        log.close();
        virtual.close();
    }

    @Test
    void functionWaitsForTheSchedulerWithAWarningThatNamesItsKey() {
        CompletableFuture<Thread> call = call("report");
        tasks.remove().run(); // the grant

        virtual.pass(Duration.ofSeconds(1));

        assertThat(warnings()).singleElement().asString().contains("WARN", "\"report\"");
        assertThat(call).isNotDone();
        runAll();
        assertThat(call).isCompletedWithValue(Thread.currentThread());
    }

    @Test
    void grantsThatWaitForTheSchedulerShareOneWarning() {
        IntStream.range(0, 100).forEach(i -> call("report:" + i));

        virtual.pass(Duration.ofSeconds(8));

        assertThat(warnings()).singleElement().asString().contains("\"report:0\"");
    }

    @Test
    void burstThatKeepsMovingGetsNoWarning() {
        List<CompletableFuture<Thread>> calls = IntStream.range(0, 20).mapToObj(i -> call("report:" + i)).toList();

        runEvery(Duration.ofMillis(200));

        assertThat(calls).allMatch(CompletableFuture::isDone);
        assertThat(warnings()).isEmpty();
    }

    @Test
    void longQueueGetsAWarningAlthoughItMoves() {
        IntStream.range(0, 40).forEach(i -> call("report:" + i));

        runEvery(Duration.ofMillis(200));

        assertThat(warnings()).hasSize(1);
    }

    @Test
    void cancelledFunctionNeitherRunsNorWarns() {
        CompletableFuture<Void> ran = new CompletableFuture<>();
        CompletableFuture<Boolean> call = locks.withLockCallable("report", lock -> ran.complete(null)).toFuture();
        tasks.remove().run();

        call.cancel(true);
        virtual.pass(Duration.ofSeconds(8));
        runAll();

        assertThat(ran).isNotDone();
        assertThat(virtual.store.value("report")).isEmpty();
        assertThat(warnings()).isEmpty();
    }

    @Test
    void defaultSchedulerOfVirtualTimeNeedsNoOtherThread() {
        assertThat(virtual.locks.withLockCallable("report", lock -> Thread.currentThread()).toFuture())
                .isCompletedWithValue(Thread.currentThread());
    }

    private CompletableFuture<Thread> call(String key) {
        return locks.withLockCallable(key, lock -> Thread.currentThread()).toFuture();
    }

    private void runAll() {
        runEvery(Duration.ZERO);
    }

    private void runEvery(Duration pause) {
        while (!tasks.isEmpty()) {
            virtual.pass(pause);
            tasks.remove().run();
        }
    }

    /** Warnings are logged by a spare thread, which then ends. */
    private List<String> warnings() {
        Await.until("no spare thread is left", () -> Thread.getAllStackTraces().keySet().stream()
                .noneMatch(thread -> thread.getName().startsWith("redislock-spare-")));
        return log.with(WARNING);
    }
}
