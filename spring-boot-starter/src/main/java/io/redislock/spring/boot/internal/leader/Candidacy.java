package io.redislock.spring.boot.internal.leader;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.spring.boot.Leader;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Keeps a method a candidate. {@code whileLeader} stands again after a loss, but ends when the work does. */
record Candidacy(LeaderMethod method, String key, Flux<?> work) {

    private static final AsyncLogger LOG = AsyncLogger.of(Leader.class);
    private static final long FIRST_PAUSE_SECONDS = 1;
    private static final long MAX_PAUSE_SECONDS = 30;
    private static final Duration TERM_THAT_RESETS_PAUSE = Duration.ofMinutes(1);

    /** Runs the work unlocked if there are no {@code locks}. */
    Disposable start(@Nullable ReactiveRedisLocks locks) {
        AtomicLong nextPause = new AtomicLong(FIRST_PAUSE_SECONDS);
        Flux<?> term = Flux.using(
                () -> Mono.delay(TERM_THAT_RESETS_PAUSE).subscribe(tick -> nextPause.set(FIRST_PAUSE_SECONDS)),
                timer -> work, Disposable::dispose);
        Flux<?> terms = locks == null ? term
                : Flux.defer(() -> locks.whileLeader(key, locks.defaults().name("leader"), lock -> term));
        Mono<Long> round = terms.then().materialize().flatMap(end -> {
            long pause = nextPause.getAndUpdate(seconds -> Math.min(2 * seconds, MAX_PAUSE_SECONDS));
            if (end.isOnError()) {
                LOG.error("@Leader on {} has failed, and stands again in {} s", method, pause, end.getThrowable());
            } else {
                LOG.warn("@Leader on {} has completed, and stands again in {} s", method, pause);
            }
            return Mono.delay(Duration.ofSeconds(pause));
        });
        // Without a round trip to Redis, the first term would run on the thread that starts the context.
        return Mono.delay(Duration.ZERO).thenMany(round.repeat()).subscribe();
    }
}
