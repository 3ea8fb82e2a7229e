package io.redislock.reactor.internal.queue;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.StoreLocks;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.ProcessQueueStore;
import io.redislock.reactor.internal.store.quorum.QuorumLockStore;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.support.FaultyLockStore;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.VirtualLocks;
import io.redislock.test.internal.ReactorClock;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/** A predecessor leaves the queue, and Redis does not report it. Virtual time never reaches the next poll. */
class UnreportedDepartureTest implements ProcessQueueStore {

    private static final String KEY = "key";
    private static final String RIVAL_NODE = CrossProcessQueueManager.nodeKey(KEY, "rival");
    private static final Duration MOMENT = Duration.ofMillis(100);

    private final VirtualLocks virtual = new VirtualLocks();
    private final TimeSource time = TimeSource.of(new ReactorClock());
    private final Map<String, String> keys = new HashMap<>();
    private final List<FaultyLockStore> servers =
            Stream.generate(() -> new FaultyLockStore(new ReactorClock())).limit(3).toList();
    private final ReactiveRedisLocks redlock = StoreLocks.on(
            new QuorumLockStore(List.of(withQueue(servers.get(0)), servers.get(1), servers.get(2)), time),
            new ReactorClock(), LocksFixture.PATIENT.waitAtMost(Duration.ofMinutes(1)));

    @BeforeEach
    void watch() {
        servers.forEach(server -> server.watching(true));
    }

    @AfterEach
    void close() {
        redlock.close().subscribe();
        virtual.close();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void nodeAdvancesWhenItsOwnProcessLeavesLate(boolean oldestLeavesFirst) {
        CrossProcessQueueManager queues =
                new CrossProcessQueueManager(withQueue(servers.get(0)), new ShutdownPhaseTracker(time, true), time);
        List<ProcessQueueNode> nodes = Stream.generate(() ->
                queues.newNode(KEY, 0, Context.empty(), queues.takeContentionState(KEY, 0), () -> { }))
                .limit(3).toList();
        nodes.forEach(ProcessQueueNode::joinQueue);

        nodes.get(oldestLeavesFirst ? 0 : 1).leaveQueue();
        assertThat(nodes.get(2).state()).isEqualTo(ProcessQueueNode.State.BEHIND);
        nodes.get(oldestLeavesFirst ? 1 : 0).leaveQueue();

        assertThat(nodes.get(2).state()).isEqualTo(ProcessQueueNode.State.FIRST);
    }

    @Test
    void freeLockIsTakenWhenReportsMayHaveBeenMissed() {
        CompletableFuture<RedisLock> waiter = waitBehindRivalThatLeaves();

        servers.get(0).watching(true);
        virtual.pass(MOMENT);

        assertThat(waiter.getNow(null)).isNotNull();
    }

    @Test
    void freeLockIsTakenWhileTheServerOfTheQueueIsDisconnected() {
        CompletableFuture<RedisLock> waiter = waitBehindRivalThatLeaves();

        servers.get(0).watching(false);
        virtual.pass(MOMENT);

        assertThat(waiter.getNow(null)).isNotNull();
    }

    @Test
    void waiterKeepsItsPlaceWhenAnotherServerDisconnects() {
        waitBehindRivalThatLeaves();
        Map<String, String> queue = Map.copyOf(keys);

        servers.get(1).watching(false);

        assertThat(keys).isEqualTo(queue);
    }

    private CompletableFuture<RedisLock> waitBehindRivalThatLeaves() {
        servers.forEach(server -> server.put(KEY, "holder", Duration.ofMinutes(1)));
        keys.put(CrossProcessQueueManager.tailKey(KEY), "rival");
        keys.put(RIVAL_NODE, WAITING);
        CompletableFuture<RedisLock> waiter = redlock.acquire(KEY).toFuture();
        virtual.pass(MOMENT);
        servers.forEach(server -> server.delete(KEY));
        keys.remove(RIVAL_NODE);
        virtual.pass(MOMENT);
        assertThat(waiter).isNotDone();
        return waiter;
    }

    private LockStore withQueue(LockStore server) {
        return (LockStore) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {LockStore.class},
                (proxy, method, arguments) -> method.getName().equals("queue") && server.isWatched(KEY) ? this
                        : method.invoke(server, arguments));
    }

    @Override
    public ProcessQueueStore withContext(ContextView context) {
        return this;
    }

    @Override
    public Mono<Answer<Optional<String>>> getAndSet(String key, String value) {
        return Mono.fromSupplier(() -> new Answer<>(Optional.ofNullable(keys.put(key, value)), false));
    }

    @Override
    public Mono<Answer<Optional<String>>> readAndWatchNode(String key) {
        return Mono.fromSupplier(() -> new Answer<>(Optional.ofNullable(keys.get(key)), false));
    }

    @Override
    public Mono<?> setAndNotify(String key, String value) {
        return getAndSet(key, value);
    }

    @Override
    public Mono<Boolean> renewIfExists(String key) {
        return Mono.fromSupplier(() -> keys.get(key) != null);
    }

    @Override
    public Mono<?> compareAndSet(String key, String expected, String value) {
        return Mono.fromSupplier(() -> keys.replace(key, expected, value));
    }
}
