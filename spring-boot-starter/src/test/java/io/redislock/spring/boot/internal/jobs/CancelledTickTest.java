package io.redislock.spring.boot.internal.jobs;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.closing.DrainHold;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

import static org.assertj.core.api.Assertions.assertThat;
import static org.mockito.ArgumentMatchers.any;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.when;

/** Spring cancels a tick whose claim Redis has not answered yet. */
class CancelledTickTest {

    private static final Duration MINUTE = Duration.ofMinutes(1);

    @ParameterizedTest
    @CsvSource({"false, MISSED", "true, ELSEWHERE"})
    void tickIsMissedOnlyIfTheDrainHasWaitedForIt(boolean cameAfterTheDrain, TickOutcome expected) {
        ShutdownPhaseTracker shutdown = new ShutdownPhaseTracker(TimeSource.SYSTEM, false);
        if (cameAfterTheDrain) {
            shutdown.drainAndClose(MINUTE, MINUTE, () -> { }).block(MINUTE);
        }
        ReactiveRedisLocks locks = mock();
        when(locks.take(any(), any(), any())).thenReturn(Mono.deferContextual(context -> {
            DrainHold.beginIfPresent(context, shutdown, null);
            return Mono.never();
        }));
        DrainHold drain = new DrainHold();
        TimeSource time = TimeSource.SYSTEM;
        Claim claim = new Claim(time, locks, new Claim.Keys("cron", "job"), UUID.randomUUID(), "shop",
                Context.of(DrainHold.class, drain));
        Tick tick = new Tick(time, claim, new TickTimes(time, MINUTE, MINUTE, drain::hasDrainBegun), drain, false,
                () -> { });
        AtomicReference<TickOutcome> reported = new AtomicReference<>();

        tick.run(Flux.never()).doOnCancel(() -> reported.set(tick.outcome())).subscribe().dispose();

        assertThat(reported).hasValue(expected);
    }
}
