package io.redislock.reactor.topology.managed;

import io.lettuce.core.RedisClient;
import io.lettuce.core.SetArgs;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.lettuce.LettuceLockStore;
import io.redislock.reactor.internal.lettuce.connection.OwnConnection;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.LockStoreContract;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LongWait;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static io.redislock.reactor.topology.replicas.Replicas.get;
import static org.assertj.core.api.Assertions.assertThat;

/** The store contract and waiting between instances, under the restrictions of one kind of service. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
abstract class ManagedServiceContract extends LockStoreContract {

    private static final Duration POLL_INTERVAL = Duration.ofMillis(20);

    /** Lasts for all tests of the profile. */
    final Deployment deployment = new Deployment();

    private RedisCommands<String, String> redis;
    private LockStore store;
    private List<ReactiveRedisLocks> instances;

    /** @param server where the keys end up */
    record Service(RedisServer server, RedisClient client) {
    }

    private static final class NoOpKeyWatcher implements KeyWatcher {

        @Override
        public void changed(String key) {
        }

        @Override
        public void mayHaveChanged(Predicate<String> keys) {
        }

        @Override
        public void unwatched(Predicate<String> keys) {
        }
    }

    abstract Service start();

    /** What {@link ReactiveRedisLocks#notifications()} must begin with. */
    String expectedNotificationMode() {
        return "client tracking";
    }

    /** Where there are notifications, nothing else ends a wait within the time of a test. */
    LockOptions waitingOptions() {
        return expectedNotificationMode().equals("polling") ? pollingOptions() : LongWait.SCHEDULE;
    }

    private static LockOptions pollingOptions() {
        return LongWait.SCHEDULE.retry(Long.MAX_VALUE, POLL_INTERVAL).maxRetryDelay(POLL_INTERVAL);
    }

    @BeforeAll
    void connect() {
        Service service = start();
        redis = deployment.adminConnection(service.server());
        // Connects the way a replacement does, whereas the instances take the path of a first connection.
        store = new LettuceLockStore(
                new OwnConnection(service.client(), List.of(), "contract:unused")
                .connectingLater(opened -> { }));
        store.watch(new NoOpKeyWatcher()); // so that it publishes where tracking is refused
        deployment.closeAfterTest((AutoCloseable) () -> get(store.close()));
        get(store.query(LockKey.of("", "contract:unused"), Await.PATIENCE));
        instances = Stream.generate(() -> deployment.locks(ReactiveRedisLocks.builder(service.client())))
                .limit(3).toList();
        instances.forEach(locks -> Await.until(expectedNotificationMode(),
                () -> locks.notifications().startsWith(expectedNotificationMode())));
    }

    @AfterAll
    void stop() throws Exception {
        deployment.afterEach(null);
    }

    @Override
    protected LockStore store() {
        return store;
    }

    @Override
    protected String raw(String anyKey) {
        return redis.get(anyKey);
    }

    Stream<LockOptions> kinds() {
        return Stream.of(waitingOptions(), waitingOptions().fenced(), waitingOptions().readLock(),
                waitingOptions().permits(1));
    }

    @ParameterizedTest
    @MethodSource("kinds")
    void waiterGetsWhatAnotherInstanceReleases(LockOptions kind) {
        RedisLock held = get(instances.get(0).acquireOrFail(key.name(), kind.isReadLock() ? kind.exclusive() : kind));
        LongWait waiter = LongWait.begin(instances.get(1), key.name(), kind);
        LocksFixture.settle(instances.get(1), "contract:unused");
        Deployment.assertStillHeld(held);
        assertThat(waiter.isOver()).isFalse();

        get(held.release());

        waiter.endWithALock();
    }

    @Test
    void waiterGetsAKeyThatExpires() {
        redis.set(key.name(), "a dead holder", SetArgs.Builder.px(100));

        RedisLock lock = get(instances.get(0).acquireOrFail(key.name(), pollingOptions()));

        assertThat(raw(key.name())).isEqualTo(lock.value());
    }

    @Test
    void contendingInstancesAllFinishAndNeverOverlap() {
        AtomicInteger inside = new AtomicInteger();
        Mono<Integer> work = Mono.fromCallable(inside::incrementAndGet).delayElement(Duration.ofMillis(2))
                .doOnNext(holders -> inside.decrementAndGet());

        List<Integer> holders = get(Flux.fromIterable(instances)
                .flatMap(locks -> locks.withLock(key.name(), waitingOptions(), lock -> work).repeat(9)).collectList());

        assertThat(holders).hasSize(30).containsOnly(1);
    }
}
