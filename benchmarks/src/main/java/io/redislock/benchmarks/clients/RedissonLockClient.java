package io.redislock.benchmarks.clients;

import io.lettuce.core.RedisURI;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RLockReactive;
import org.redisson.api.RPermitExpirableSemaphoreReactive;
import org.redisson.api.RedissonClient;
import org.redisson.api.RedissonReactiveClient;
import org.redisson.config.Config;
import reactor.core.publisher.Mono;

/**
 * Redisson's reactive lock, with its default settings but for the threads and the subscriptions. The owner is a number
 * instead of a thread, and the lease is given, so that its watchdog has nothing to do.
 */
final class RedissonLockClient implements KindsClient, BlockingClient {

    private final AtomicLong owners = new AtomicLong();
    private final long leaseMillis;
    private final RedissonClient redisson;
    private final RedissonReactiveClient reactive;

    RedissonLockClient(RedisURI redis, Duration lease, RedissonThreads threads) {
        this.leaseMillis = lease.toMillis();
        Config config = threads.newConfig();
        var server = config.useSingleServer()
                .setAddress((redis.isSsl() ? "rediss://" : "redis://") + redis.getHost() + ":" + redis.getPort())
                .setDatabase(redis.getDatabase())
                // Each key that is waited for is a subscription; by default 250 would be all.
                .setSubscriptionsPerConnection(100);
        var credentials = redis.getCredentialsProviderAsync().resolveCredentialsAsync().toCompletableFuture().join();
        if (credentials != null && credentials.hasPassword() && credentials.getPassword().length > 0) {
            config.setPassword(new String(credentials.getPassword()));
            config.setUsername(credentials.getUsername());
        }
        this.redisson = Redisson.create(config);
        this.reactive = redisson.reactive();
    }

    @Override
    public Mono<Boolean> cycle(String key) {
        return Mono.defer(() -> {
            long owner = owners.incrementAndGet();
            RLockReactive lock = reactive.getLock(key);
            return lock.tryLock(0, leaseMillis, TimeUnit.MILLISECONDS, owner)
                    .flatMap(acquired -> acquired ? lock.unlock(owner).thenReturn(true) : Mono.just(false));
        });
    }

    @Override
    public Mono<Grant> acquire(String key) {
        return Mono.defer(() -> {
            long owner = owners.incrementAndGet();
            RLockReactive lock = reactive.getLock(key);
            return lock.lock(leaseMillis, TimeUnit.MILLISECONDS, owner)
                    .thenReturn((Grant) () -> lock.unlock(owner));
        });
    }

    @Override
    public Mono<Boolean> permitCycle(String key, int limit) {
        RPermitExpirableSemaphoreReactive semaphore = reactive.getPermitExpirableSemaphore(key);
        semaphore.delete().then(semaphore.trySetPermits(limit)).block();
        return Mono.defer(() -> semaphore.acquire(leaseMillis, TimeUnit.MILLISECONDS))
                .flatMap(permit -> semaphore.release(permit).thenReturn(true));
    }

    @Override
    public Mono<Grant> permit(String key, int limit) {
        RPermitExpirableSemaphoreReactive semaphore = reactive.getPermitExpirableSemaphore(key);
        return Mono.defer(() -> semaphore.acquire(leaseMillis, TimeUnit.MILLISECONDS))
                .map(permit -> () -> semaphore.release(permit));
    }

    @Override
    public Mono<Boolean> readCycle(String key) {
        return cycleOf(reactive.getReadWriteLock(key).readLock());
    }

    @Override
    public Mono<Boolean> twoKeyCycle(String first, String second) {
        return cycleOf(reactive.getMultiLock(reactive.getLock(first), reactive.getLock(second)));
    }

    private Mono<Boolean> cycleOf(RLockReactive lock) {
        return Mono.defer(() -> {
            long owner = owners.incrementAndGet();
            return lock.lock(leaseMillis, TimeUnit.MILLISECONDS, owner).then(lock.unlock(owner)).thenReturn(true);
        });
    }

    @Override
    public void lockAndUnlock(String key) {
        RLock lock = redisson.getLock(key);
        lock.lock(leaseMillis, TimeUnit.MILLISECONDS);
        lock.unlock();
    }

    @Override
    public void close() {
        redisson.shutdown();
    }
}
