package io.redislock.spring.boot.internal.jobs;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.scheduling.annotation.Scheduled;

/** Which tick a trigger belongs to. */
class TickNamesTest {

    @ParameterizedTest
    @ValueSource(strings = {"* * * * * *", "*/7 * * * * *", "0,5 0 3 * * *", "* * 3 * * *", "0 30 2 * * *",
        "0 0 9 L * *", "0 0 0 29 2 *", "@hourly"})
    void triggerBelongsToTheLastTickUntilTheNextIsNear(String cron) throws Exception {
        JobSchedule schedule = schedule(cron);
        Random random = new Random(cron.hashCode());
        for (int sample = 0; sample < 100; sample++) {
            Instant tick = schedule.tickAfter(Instant.ofEpochSecond(1_800_000_000 + random.nextInt(100_000_000)));
            Instant next = schedule.tickAfter(tick);
            Duration period = Duration.between(tick, next);

            assertThat(CronTicks.tickAt(schedule, tick)).isEqualTo(tick);
            assertThat(CronTicks.tickAt(schedule, tick.plusMillis(random.nextLong(period.toMillis() * 9 / 10))))
                    .isEqualTo(tick);
            assertThat(CronTicks.tickAt(schedule, next.minusMillis(50))).isEqualTo(next);
        }
    }

    /** Instances of two releases must find each other's claims. */
    @Test
    void fingerprintNeverChanges() throws Exception {
        assertThat(schedule("0 0  3 * * *").fingerprint()).isEqualTo("3f9cdd9f");
    }

    private static JobSchedule schedule(String cron) throws NoSuchMethodException {
        return new JobSchedule(TickNamesTest.class.getDeclaredMethod("job"), text -> text.equals("cron") ? cron : text);
    }

    @Scheduled(cron = "cron", zone = "Europe/Berlin")
    void job() {
    }
}
