package io.redislock.reactor.internal.lettuce.connection;

import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.support.ThrottledTime;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.test.scheduler.VirtualTimeScheduler;

import static org.assertj.core.api.Assertions.assertThat;

/** No try ends here, as at a silent server, or in a process too slow for its handshakes. */
class StuckConnectionReconnectorTest {

    private static final Duration FIRST_PAUSE = Duration.ofMillis(250);

    private final VirtualTimeScheduler clock = VirtualTimeScheduler.create();
    private final AtomicInteger tries = new AtomicInteger();

    @Test
    void silentServerIsTriedAtLeastOnceASecond() {
        beginInAProcessThatRuns(100);

        clock.advanceTimeBy(FIRST_PAUSE);
        assertThat(tries).hasValue(1);
        clock.advanceTimeBy(Duration.ofSeconds(4));
        assertThat(tries).hasValue(5);
    }

    @Test
    void throttledProcessLeavesItsProcessorTimeToTheHandshakeUnderWay() {
        beginInAProcessThatRuns(15);

        clock.advanceTimeBy(Duration.ofSeconds(1));
        assertThat(tries).hasValue(0); // Lettuce is reconnecting
        clock.advanceTimeBy(Duration.ofSeconds(1));
        assertThat(tries).hasValue(1);
    }

    /** @param millis of every 100 */
    private void beginInAProcessThatRuns(int millis) {
        TimeSource time = new ThrottledTime(clock, millis);
        new StuckConnectionReconnector(Mono.never().doOnSubscribe(each -> tries.incrementAndGet()), () -> true,
                () -> false, time).startReconnecting("there is no connection", FIRST_PAUSE);
    }
}
