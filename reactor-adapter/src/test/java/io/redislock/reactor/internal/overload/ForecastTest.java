package io.redislock.reactor.internal.overload;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Random;
import org.junit.jupiter.api.Test;

/** Sizes are megabytes. */
class ForecastTest {

    private static final int HEAP = 256;
    private static final int NEARLY_FULL = 192;

    @Test
    void nothingIsForecastBeforeACycleHasEnded() {
        assertThat(new Forecast(HEAP, 250).estimate(255, 20)).isZero();
    }

    @Test
    void oneCycleThatFindsLittleGarbageIsEnough() {
        Forecast forecast = new Forecast(HEAP, 94);
        forecast.cycleEnded(166, 6, 246, 34);

        assertThat(forecast.estimate(246, 34)).isGreaterThan(NEARLY_FULL);
    }

    @Test
    void cycleThatFindsMostlyGarbageMayLeaveTheHeapFull() {
        Forecast forecast = new Forecast(HEAP, 94);
        forecast.cycleEnded(166, 60, 246, 34);

        assertThat(forecast.estimate(HEAP, 36)).isLessThan(NEARLY_FULL);
    }

    @Test
    void forecastExceedsWhatTheCycleLeftOnlyAsTheBacklogExhaustsTheHeap() {
        Forecast forecast = new Forecast(HEAP, 84);
        forecast.cycleEnded(256, 76, 186, 16);

        assertThat(forecast.estimate(236, 24)).isGreaterThan(NEARLY_FULL);
        assertThat(forecast.estimate(220, 24)).isEqualTo(186);
        assertThat(forecast.estimate(236, 16)).isEqualTo(186);
        assertThat(forecast.estimate(236, 8)).isEqualTo(93);
    }

    @Test
    void steadyHeapNeverCountsAsMoreThanTheCycleLeft() {
        Forecast forecast = new Forecast(HEAP, 184);
        forecast.cycleEnded(218, 38, 184, 16);

        assertThat(forecast.estimate(HEAP, 24)).isEqualTo(184);
    }

    @Test
    void steadyHalfLiveHeapIsNeverNearlyFull() {
        Random random = new Random(1);
        for (int live = 10; live <= HEAP / 2; live++) {
            int left = random.nextInt(live, HEAP + 1);
            Forecast forecast = new Forecast(HEAP, left);
            for (int cycle = 0; cycle < 50; cycle++) {
                int found = random.nextInt(left, HEAP + 1);
                left = random.nextInt(live, HEAP + 1);
                forecast.cycleEnded(found, found - live, left, 1);

                assertThat(forecast.estimate(HEAP, 10)).isBetween((long) live, (long) NEARLY_FULL);
            }
        }
    }
}
