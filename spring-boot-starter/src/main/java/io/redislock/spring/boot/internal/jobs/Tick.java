package io.redislock.spring.boot.internal.jobs;

import static io.redislock.RedisLockException.busy;
import static io.redislock.RedisLockException.unavailable;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.holding.DrainHold;
import io.redislock.reactor.internal.work.CallContext;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;
import reactor.util.retry.Retry;

/**
 * One trigger of a job with {@link CronTicks}, from its claim until its work begins. The other instances rely on the
 * winner, so it retries during an outage, and a shutdown waits for it. The claim is a {@code take}, which holds no
 * lease and so shows in no meter.
 */
public final class Tick {

    /** How long a claim outlasts the next tick, for an instance whose clock is behind. */
    private static final Duration CLOCK_DIFFERENCE = Duration.ofMinutes(1);
    private static final Duration RETRY_DELAY = Duration.ofMillis(100);

    private final ReactiveRedisLocks locks;
    private final String claim;
    private final Instant endOfWait;
    private final Instant nextTick;
    private final String owner = UUID.randomUUID().toString();
    private final AtomicInteger attempts = new AtomicInteger();
    private final DrainHold drain = new DrainHold();
    private volatile boolean begun;

    Tick(ReactiveRedisLocks locks, String claim, Instant endOfWait, Instant nextTick) {
        this.locks = locks;
        this.claim = claim;
        this.endOfWait = Collections.min(List.of(endOfWait, nextTick));
        this.nextTick = nextTick;
    }

    /** Returns {@code null} for any call but a tick's own. A retry, or a job that it calls, finds it begun. */
    public static @Nullable Tick awaitingLock(ContextView context) {
        Tick tick = context.getOrDefault(Tick.class, null);
        return tick == null || tick.begun ? null : tick;
    }

    public LockOptions limit(LockOptions options) {
        return options.waitAtMost(timeUntil(endOfWait));
    }

    /** A slow Redis or a pause of the process can delay the lock beyond its wait. */
    public <W> Function<RedisLock, W> beginningWith(Function<RedisLock, W> work) {
        return lock -> {
            if (timeUntil(nextTick).isZero()) {
                throw new Overtaken();
            }
            begun = true;
            drain.dispose();
            return work.apply(lock);
        };
    }

    Flux<Object> runIfClaimed(Flux<Object> run) {
        Retry duringOutage = Retry.from(failures -> failures.concatMap(signal ->
                mayRetryAfter(signal.failure()) ? Mono.delay(RETRY_DELAY) : Mono.error(signal.failure())));
        return Mono.defer(this::tryClaim).retryWhen(duringOutage)
                .onErrorComplete(failure -> drain.cameTooLate()) // the other instances run the tick
                .contextWrite(context -> context.put(DrainHold.class, drain))
                .filter(Boolean::booleanValue)
                .flatMapMany(claimed -> run.retryWhen(duringOutage).contextWrite(context ->
                        CallContext.withoutEnclosingWork(context, true).put(Tick.class, this)))
                .doFinally(end -> drain.dispose());
    }

    private boolean mayRetryAfter(Throwable failure) {
        return !begun && unavailable().test(failure) && timeUntil(endOfWait).compareTo(RETRY_DELAY) > 0
                && !drain.cameTooLate() && !drain.areLocksClosed();
    }

    boolean wasMissedFor(Throwable failure) {
        return !begun && (failure instanceof Overtaken || busy().or(unavailable()).test(failure));
    }

    /**
     * An attempt that has failed may have set the claim. The locks release that if its reply still comes, so it cannot
     * be relied on: it is released here too, and each attempt has a value of its own.
     */
    private Mono<Boolean> tryClaim() {
        int attempt = attempts.incrementAndGet();
        return locks.take(claim, owner + ":" + attempt, timeUntil(nextTick).plus(CLOCK_DIFFERENCE))
                .contextWrite(context -> CallContext.withoutEnclosingWork(context, attempt > 1))
                .flatMap(taken -> taken || attempt == 1 ? Mono.just(taken) : locks.query(claim).defaultIfEmpty(owner)
                        .flatMap(value -> value.startsWith(owner)
                                ? locks.release(claim, value).then(Mono.defer(this::tryClaim)) : Mono.just(false)));
    }

    private static Duration timeUntil(Instant time) {
        return Collections.max(List.of(Duration.between(Instant.now(), time), Duration.ZERO));
    }

    private static final class Overtaken extends RuntimeException {

        private static final long serialVersionUID = 1L;

        Overtaken() {
            super("the lock was granted only after the next tick");
        }
    }
}
