package io.redislock.benchmarks.suites;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.benchmarks.clients.Grant;
import io.redislock.benchmarks.clients.KindsClient;
import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.load.Load;
import io.redislock.benchmarks.results.ServerCounters;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.LongAdder;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** The bytes that a primary sends to its replica for a semaphore with many holders. */
record PermitReplication(RedisURI primary, ServerCounters counters) {

    static final int LIMIT = 1_000;
    static final int HOLDERS = 990;

    private static final Duration RENEWAL_PERIOD = Duration.ofSeconds(1);
    /** A holder's note is rewritten at every third or fourth renewal. */
    private static final int RENEWALS = 4;

    /** For one cycle of the callers that compete for the permits that another client's holders have left. */
    double perCycle(LockLibrary library, int inFlight, Duration work, double seconds) {
        String key = library.key("beside holders");
        try (KindsClient callers = (KindsClient) library.open(primary);
                KindsClient holders = (KindsClient) library.open(primary)) {
            LongAdder cycles = new LongAdder();
            Mono<Boolean> idle = callers.permitCycle(key, LIMIT); // also sets up the semaphore
            Mono<Boolean> working =
                    callers.permit(key, LIMIT).delayElement(work).flatMap(Grant::release).thenReturn(true);
            Mono<Boolean> cycle = (work.isZero() ? idle : working).doOnNext(done -> cycles.increment());
            List<Grant> held = holders.permit(key, LIMIT).repeat(HOLDERS - 1).collectList()
                    .blockOptional(Await.PATIENCE).orElseThrow();
            Load.repeating(inFlight, seconds, worker -> cycle); // the holders write their notes meanwhile
            cycles.reset();
            long before = counters.replicatedBytes();
            Load.repeating(inFlight, seconds, worker -> cycle);
            double bytes = (double) (counters.replicatedBytes() - before) / cycles.sum();
            Flux.fromIterable(held).flatMap(Grant::release).blockLast(Await.PATIENCE);
            return bytes;
        }
    }

    /** For one renewal of every permit. They were acquired over a whole period, so they do not fall due at once. */
    double perRenewalOfAll() {
        LongAdder renewals = new LongAdder();
        LockOptions options = LockOptions.defaults().permits(LIMIT).expiry(RENEWAL_PERIOD.multipliedBy(3))
                .autoRenew(Duration.ofMinutes(5));
        try (RedisClient client = RedisClient.create(primary)) {
            ReactiveRedisLocks locks = ReactiveRedisLocks.builder(client).listener(new LockListener() {
                @Override
                public void extended(String name, String key) {
                    renewals.increment();
                }
            }).build();
            try {
                String key = LockLibrary.REACTIVE_REDIS_LOCK.key("renewed");
                List<RedisLock> held = Flux.interval(RENEWAL_PERIOD.dividedBy(LIMIT)).take(LIMIT)
                        .flatMap(tick -> locks.acquire(key, options), LIMIT).collectList()
                        .blockOptional(Await.PATIENCE).orElseThrow();
                long before = counters.replicatedBytes();
                renewals.reset();
                Await.until("the permits are renewed", () -> renewals.sum() >= RENEWALS * LIMIT);
                double bytes = (double) (counters.replicatedBytes() - before) / renewals.sum() * LIMIT;
                if (!Flux.fromIterable(held).flatMap(RedisLock::release).all(released -> released)
                        .blockOptional(Await.PATIENCE).orElseThrow()) {
                    throw new IllegalStateException("Not all permits were held to the end");
                }
                return bytes;
            } finally {
                locks.close().block(Await.PATIENCE);
            }
        }
    }
}
