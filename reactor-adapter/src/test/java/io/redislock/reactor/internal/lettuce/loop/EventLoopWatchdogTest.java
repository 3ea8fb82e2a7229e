package io.redislock.reactor.internal.lettuce.loop;

import static org.assertj.core.api.Assertions.assertThat;

import io.netty.util.concurrent.DefaultEventExecutorGroup;
import io.netty.util.concurrent.EventExecutorGroup;
import io.redislock.reactor.support.ThrottledTime;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import reactor.test.scheduler.VirtualTimeScheduler;

class EventLoopWatchdogTest {

    private final VirtualTimeScheduler clock = VirtualTimeScheduler.create();
    private final EventExecutorGroup loops = new DefaultEventExecutorGroup(1, Executors.defaultThreadFactory());
    private final CompletableFuture<Void> task = new CompletableFuture<>();

    @AfterEach
    void freeTheLoop() {
        task.complete(null);
        loops.shutdownGracefully(0, 1, TimeUnit.SECONDS).syncUninterruptibly();
    }

    @ParameterizedTest
    @CsvSource({"100, 400", "15, 1600"})
    void loopOfAThrottledProcessGetsMoreTime(int runningPercent, int blockedAfterMillis) {
        loops.execute(task::join);
        EventLoopWatchdog watchdog =
                new EventLoopWatchdog(loops.next(), () -> true, () -> { }, new ThrottledTime(clock, runningPercent));
        watchdog.startWatching();

        clock.advanceTimeBy(Duration.ofMillis(blockedAfterMillis - 1));
        assertThat(watchdog.isBlocked()).isFalse();
        clock.advanceTimeBy(Duration.ofMillis(1));
        assertThat(watchdog.isBlocked()).isTrue();
    }
}
