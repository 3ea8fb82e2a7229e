package io.redislock.reactor.connecting;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.internal.time.FailedFeatureRetryBackoff;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.test.scheduler.VirtualTimeScheduler;

class FailedFeatureRetryBackoffTest {

    private final VirtualTimeScheduler timers = VirtualTimeScheduler.create();
    private final FailedFeatureRetryBackoff retryPause = new FailedFeatureRetryBackoff(new TimeSource() {
        @Override
        public Scheduler timerScheduler() {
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
    void backsOffFromAFailureToTheEndOfItsPause() {
        assertThat(retryPause.isPaused()).isFalse();

        assertThat(retryPause.onFailure()).hasMillis(100);
        timers.advanceTimeBy(Duration.ofMillis(99));
        assertThat(retryPause.isPaused()).isTrue();
        assertThat(retryPause.onFailure()).as("a failure during the pause").hasMillis(1);
        timers.advanceTimeBy(Duration.ofMillis(1));
        assertThat(retryPause.isPaused()).isFalse();
    }

    @Test
    void pausesGrowToHalfAMinuteAndShrinkAfterASuccess() {
        Duration pause = Duration.ZERO;
        for (int failure = 0; failure < 100; failure++) {
            pause = retryPause.onFailure();
            assertThat(pause).isBetween(Duration.ofMillis(100), Duration.ofSeconds(30));
            timers.advanceTimeBy(pause);
        }
        assertThat(pause).isGreaterThan(Duration.ofSeconds(22));

        retryPause.onSuccess();

        assertThat(retryPause.onFailure()).hasMillis(100);
    }

    @Test
    void retriesSeldomButWithoutEndUntilItIsCancelled() {
        AtomicInteger tries = new AtomicInteger();
        Disposable trying = Mono.error(IllegalStateException::new).doFirst(tries::incrementAndGet)
                .retryWhen(retryPause.asRetrySpec()).subscribe();

        timers.advanceTimeBy(Duration.ofHours(1));
        int inAnHour = tries.get();
        trying.dispose();
        timers.advanceTimeBy(Duration.ofHours(1));

        assertThat(inAnHour).isBetween(120, 170);
        assertThat(tries).hasValue(inAnHour);
    }
}
