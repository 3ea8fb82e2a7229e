package io.redislock.reactor.internal.time;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.test.scheduler.VirtualTimeScheduler;

class RetryPauseTest {

    private final VirtualTimeScheduler timers = VirtualTimeScheduler.create();
    private final RetryPause retryPause = new RetryPause(new Time() {
        @Override
        public Scheduler timers() {
            return timers;
        }

        @Override
        public long nanoTime() {
            return timers.now(TimeUnit.NANOSECONDS);
        }

        @Override
        public long wallMillis() {
            return timers.now(TimeUnit.MILLISECONDS);
        }
    });

    @Test
    void isOnFromAFailureToTheEndOfItsPause() {
        assertThat(retryPause.isOn()).isFalse();

        assertThat(retryPause.failed()).hasMillis(100);
        timers.advanceTimeBy(Duration.ofMillis(99));
        assertThat(retryPause.isOn()).isTrue();
        assertThat(retryPause.failed()).as("a failure during the pause").hasMillis(1);
        timers.advanceTimeBy(Duration.ofMillis(1));
        assertThat(retryPause.isOn()).isFalse();
    }

    @Test
    void pausesGrowToHalfAMinuteAndShrinkAfterASuccess() {
        Duration pause = Duration.ZERO;
        for (int failure = 0; failure < 100; failure++) {
            pause = retryPause.failed();
            assertThat(pause).isBetween(Duration.ofMillis(100), Duration.ofSeconds(30));
            timers.advanceTimeBy(pause);
        }
        assertThat(pause).isGreaterThan(Duration.ofSeconds(22));

        retryPause.succeeded();

        assertThat(retryPause.failed()).hasMillis(100);
    }

    @Test
    void retriesSeldomButWithoutEndUntilItIsCancelled() {
        AtomicInteger tries = new AtomicInteger();
        Disposable trying = Mono.error(IllegalStateException::new).doFirst(tries::incrementAndGet)
                .retryWhen(retryPause.retry()).subscribe();

        timers.advanceTimeBy(Duration.ofHours(1));
        int inAnHour = tries.get();
        trying.dispose();
        timers.advanceTimeBy(Duration.ofHours(1));

        assertThat(inAnHour).isBetween(120, 170);
        assertThat(tries).hasValue(inAnHour);
    }
}
