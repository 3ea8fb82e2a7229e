package io.redislock.spring.boot.internal.leader;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.operator.Backoff;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.time.Durations;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.EnclosingLeader;
import io.redislock.spring.boot.Leader;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/**
 * Keeps a method a candidate, and reports its terms. {@code whileLeader} competes again after a loss, but ends when the
 * work does. It signals that only after the release, which nested work can delay, so terms are watched from inside.
 */
final class Candidacy {

    enum Outcome { COMPLETED, FAILED, LOST, STOPPED }

    private static final AsyncLogger LOG = AsyncLogger.of(Leader.class);
    private static final LockOptions PAUSES = LockOptions.defaults().retry(Long.MAX_VALUE, Duration.ofSeconds(1))
            .maxRetryDelay(Duration.ofSeconds(30));
    private static final Duration TERM_THAT_RESETS_PAUSE = Duration.ofSeconds(5);

    private final LeaderMethod method;
    private final String key;
    private final Flux<?> work;
    private final Map<Outcome, Runnable> counters = new ConcurrentHashMap<>();
    private final AtomicReference<@Nullable Term> runningTerm = new AtomicReference<>();
    private final AtomicLong pausesInARow = new AtomicLong();
    private volatile @Nullable Throwable loggedFailure;

    Candidacy(LeaderMethod method, String key, Flux<?> work) {
        this.method = method;
        this.key = key;
        this.work = work;
    }

    LeaderMethod method() {
        return method;
    }

    boolean isLeading() {
        return runningTerm.get() != null;
    }

    void onTermEnded(Outcome outcome, Runnable count) {
        counters.put(outcome, count);
    }

    /** Runs the work unlocked if there are no {@code locks}. */
    Disposable start(@Nullable ReactiveRedisLocks locks) {
        LeaderStop stop = new LeaderStop();
        pausesInARow.set(0);
        Flux<?> terms = locks == null ? Flux.defer(() -> new Term(null, stop).run()) : Flux.defer(() -> {
            LockOptions defaults = locks.defaults();
            return locks.whileLeader(key, defaults.name("leader")
                    .holdAfter(Durations.max(defaults.holdAfter(), EnclosingLeader.HOLD_AFTER_TERM)),
                    lock -> new Term(lock, stop).run());
        });
        Mono<Long> round = terms.then().doOnError(this::logFailure).onErrorComplete().then(Mono.defer(() ->
                Mono.delay(Backoff.delay(TimeSource.SYSTEM, PAUSES, pausesInARow.getAndIncrement()))));
        // Without a round trip to Redis, the first term would run on the thread that starts the context.
        Disposable rounds = Mono.delay(Duration.ZERO).thenMany(round.repeat())
                .subscribe(null, null, null, Context.of(EnclosingLeader.class, stop));
        return () -> stop.run(rounds::dispose);
    }

    /** A failure of the work arrives here twice, unless it is fatal and was thrown. */
    private void logFailure(Throwable failure) {
        if (failure != loggedFailure) {
            LOG.error("@Leader on {} has failed, and will try again after a pause", method, failure);
        }
        loggedFailure = failure;
    }

    private final class Term {

        private final @Nullable RedisLock lock;
        private final LeaderStop stop;

        Term(@Nullable RedisLock lock, LeaderStop stop) {
            this.lock = lock;
            this.stop = stop;
        }

        Flux<?> run() {
            runningTerm.set(this);
            loggedFailure = null;
            LOG.info("@Leader on {} {}", method, lock == null ? "runs without a lock" : "has been elected");
            Disposable reset = Mono.delay(TERM_THAT_RESETS_PAUSE).subscribe(tick -> pausesInARow.set(0));
            return work.doOnComplete(() -> end(Outcome.COMPLETED)).doOnError(failure -> {
                if (loss() == null) {
                    logFailure(failure);
                }
                end(Outcome.FAILED);
            }).doOnCancel(() -> end(stop.hasBegun() ? Outcome.STOPPED : Outcome.FAILED))
                    // With a ConditionalSubscriber, doOnError would throw a fatal error instead of passing it on.
                    .hide().doFinally(signal -> reset.dispose());
        }

        private @Nullable LockLoss loss() {
            return lock == null ? null : lock.loss().orElse(null);
        }

        private void end(Outcome ofWork) {
            LockLoss loss = loss();
            Outcome outcome = loss == null ? ofWork : loss == LockLoss.CLOSED ? Outcome.STOPPED : Outcome.LOST;
            if (runningTerm.compareAndSet(this, null)) {
                counters.getOrDefault(outcome, () -> { }).run();
                LOG.info("@Leader on {} has ended its term, because {}", method, switch (outcome) {
                    case COMPLETED -> "its work has completed";
                    case FAILED -> "its work has failed";
                    case LOST -> "it has lost its lock: " + (lock != null && lock.isRevoked() ? "revoked" : loss);
                    case STOPPED -> "the application is stopping";
                });
            }
        }
    }
}
