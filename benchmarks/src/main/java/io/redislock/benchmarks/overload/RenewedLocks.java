package io.redislock.benchmarks.overload;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.resource.ClientResources;
import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.clients.RedissonThreads;
import io.redislock.reactor.ReactiveRedisLocks;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.redisson.Redisson;
import org.redisson.api.RLockReactive;
import org.redisson.api.RedissonReactiveClient;
import org.redisson.config.Config;
import reactor.core.publisher.Mono;

/** Work under a lock with the library's default lease: 30 s, renewed. Stays connected until the JVM ends. */
interface RenewedLocks {

    /** Completes after the release. Fails if the lock was not acquired, or was lost. */
    Mono<Void> withLock(String key, Mono<Void> work);

    record Ours(ReactiveRedisLocks locks) implements RenewedLocks {

        @Override
        public Mono<Void> withLock(String key, Mono<Void> work) {
            return locks.withLock(key, lock -> work);
        }
    }

    static RenewedLocks connect(LockLibrary library, Scenario scenario, List<String> uris) {
        if (library == LockLibrary.REDISSON) {
            return redisson(RedissonThreads.REDUCED, scenario, uris);
        }
        if (library == LockLibrary.REDISSON_DEFAULT) {
            return redisson(RedissonThreads.DEFAULT, scenario, uris);
        }
        ReactiveRedisLocks locks = switch (scenario) {
            case FROZEN_CLUSTER, PIPELINE_CLUSTER -> ReactiveRedisLocks.create(RedisClusterClient.create(uris.get(0)));
            case FROZEN_REDLOCK, PIPELINE_REDLOCK -> {
                ClientResources shared = ClientResources.create();
                yield ReactiveRedisLocks.redlock(uris.stream().map(uri -> RedisClient.create(shared, uri)).toList());
            }
            case HOT_KEY ->
                    ReactiveRedisLocks.builder(RedisClient.create(uris.get(0))).maxPending(Bursts.MAX_PENDING).build();
            case BOUNDED_QUEUE -> {
                RedisClient client = RedisClient.create(uris.get(0));
                client.setOptions(ClientOptions.builder().requestQueueSize(Bursts.REQUEST_QUEUE_SIZE).build());
                yield ReactiveRedisLocks.create(client);
            }
            default -> ReactiveRedisLocks.create(RedisClient.create(uris.get(0)));
        };
        return new Ours(locks);
    }

    private static RenewedLocks redisson(RedissonThreads threads, Scenario scenario, List<String> uris) {
        Config config = threads.newConfig();
        if (scenario == Scenario.FROZEN_CLUSTER) {
            config.useClusterServers().addNodeAddress(uris.get(0));
        } else {
            config.useSingleServer().setAddress(uris.get(0));
        }
        RedissonReactiveClient redisson = Redisson.create(config).reactive();
        AtomicLong owners = new AtomicLong();
        return (key, work) -> {
            RLockReactive lock = redisson.getLock(key);
            long owner = owners.incrementAndGet();
            return Mono.usingWhen(lock.lock(owner).thenReturn(lock), held -> work, held -> held.unlock(owner));
        };
    }
}
