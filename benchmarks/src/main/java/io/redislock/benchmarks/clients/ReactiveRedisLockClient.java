package io.redislock.benchmarks.clients;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.redislock.LockOptions;
import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import java.time.Duration;
import java.util.List;
import reactor.core.publisher.Mono;

/** This library, with its default options but for the lease and how long a caller waits. */
final class ReactiveRedisLockClient implements KindsClient, BlockingClient {

    private final LockOptions once;
    private final LockOptions patient;
    private final RedisClient client;
    private final ReactiveRedisLocks locks;

    ReactiveRedisLockClient(RedisURI redis, Duration lease) {
        this.once = LockOptions.defaults().expiry(lease).waitAtMost(Duration.ZERO);
        this.patient = LockOptions.defaults().expiry(lease).waitAtMost(Duration.ofHours(1));
        this.client = RedisClient.create(redis);
        this.locks = ReactiveRedisLocks.create(client);
    }

    @Override
    public Mono<Boolean> cycle(String key) {
        return locks.acquire(key, once).flatMap(RedisLock::release);
    }

    @Override
    public Mono<Grant> acquire(String key) {
        return locks.acquire(key, patient).map(lock -> lock::release);
    }

    @Override
    public <T> Mono<T> withLock(String key, Mono<T> work) {
        return locks.withLock(key, patient, lock -> work);
    }

    @Override
    public <T> Mono<T> singleFlight(String key, Mono<T> lookup, Mono<T> build) {
        return locks.singleFlight(key, patient, lookup, lock -> build);
    }

    @Override
    public Mono<Boolean> permitCycle(String key, int limit) {
        return locks.acquire(key, patient.permits(limit)).flatMap(RedisLock::release);
    }

    @Override
    public Mono<Grant> permit(String key, int limit) {
        return locks.acquire(key, patient.permits(limit)).map(lock -> lock::release);
    }

    @Override
    public Mono<Boolean> readCycle(String key) {
        return locks.acquire(key, patient.readLock()).flatMap(RedisLock::release);
    }

    @Override
    public Mono<Boolean> twoKeyCycle(String first, String second) {
        return locks.withLocks(List.of(first, second), patient, held -> Mono.just(true));
    }

    @Override
    public void lockAndUnlock(String key) {
        // Not kept in a field, because this client also runs on releases without that class.
        BlockingLocks.of(locks).runWithLock(key, patient, lock -> { });
    }

    @Override
    public void close() {
        locks.close().block(Duration.ofSeconds(20));
        client.shutdown(Duration.ZERO, Duration.ofSeconds(2));
    }
}
