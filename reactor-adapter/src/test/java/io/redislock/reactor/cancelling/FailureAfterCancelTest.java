package io.redislock.reactor.cancelling;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.StoreLocks;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.SharedKeyBatchStore;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.quorum.QuorumLockStore;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.support.FaultyLockStore;
import io.redislock.reactor.support.VirtualLocks;
import io.redislock.test.internal.ReactorClock;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Hooks;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** A command can fail on one thread just as another cancels it. Here, the failure always follows the cancel. */
class FailureAfterCancelTest {

    private static final Duration EXPIRY = Duration.ofSeconds(10);
    private static final LockOptions OPTIONS = LockOptions.defaults().expiry(EXPIRY);

    private final VirtualLocks virtual = new VirtualLocks();
    private final ReactorClock clock = new ReactorClock();
    /** What the store's methods return instead, by their names. */
    private final Map<String, Object> stubs = new HashMap<>();
    private final List<Throwable> dropped = new ArrayList<>();
    private final List<CoreSubscriber<?>> inFlight = new ArrayList<>();
    private final Mono<Object> unanswered = new Mono<>() {
        @Override
        public void subscribe(CoreSubscriber<? super Object> actual) {
            inFlight.add(actual);
            Mono.never().doOnCancel(() -> cancels++).subscribe(actual);
        }
    };
    private ReactiveRedisLocks locks = StoreLocks.on(stubbed(virtual.store), clock, builder -> { });
    private int cancels;

    @BeforeEach
    void recordDroppedErrors() {
        Hooks.onErrorDropped(dropped::add);
    }

    @AfterEach
    void close() {
        Hooks.resetOnErrorDropped();
        locks.close().subscribe();
        virtual.close();
    }

    @Test
    void extensionThatTheReleaseGaveUpDropsNoError() {
        stubs.put("prolong", unanswered);
        RedisLock lock = locks.acquire("key", OPTIONS).block();
        CompletableFuture<Boolean> extended = lock.extend(EXPIRY).toFuture();

        lock.release().subscribe();

        assertThat(errorsDroppedByFailing(1)).isEmpty();
        assertThat(extended).isCompletedWithValue(false);
    }

    @Test
    void renewalOfAReaderDropsNoError() {
        stubs.put("prolong", unanswered);
        RedisLock lock = locks.acquire("key", OPTIONS.readLock().autoRenew(Duration.ofMinutes(1))).block();
        stubs.put("batches", (SharedKeyBatchStore) (key, batch, timeout) -> Mono.never());
        virtual.pass(EXPIRY.dividedBy(2));

        lock.release().subscribe();

        assertThat(errorsDroppedByFailing(1)).isEmpty();
    }

    @Test
    void votesOfARedlockDropNoError() {
        List<LockStore> servers = Stream.generate(() -> stubbed(new FaultyLockStore(clock))).limit(3).toList();
        locks.close().subscribe();
        locks = StoreLocks.on(new QuorumLockStore(servers, TimeSource.of(clock)), clock, builder -> { });
        stubs.put("prolong", unanswered);
        RedisLock lock = locks.acquire("key", OPTIONS).block();
        lock.extend(EXPIRY).subscribe();

        lock.release().subscribe();

        assertThat(errorsDroppedByFailing(3)).isEmpty();
    }

    @Test
    void waitForReplicasDropsNoError() {
        stubs.put("replicated", unanswered);

        locks.acquire("key", OPTIONS.replicas(1)).subscribe().dispose();

        assertThat(errorsDroppedByFailing(1)).isEmpty();
    }

    @Test
    void secondFailedReleaseOfAReplayDropsNoError() {
        stubs.put("batches", null);
        stubs.put("release", Mono.just(new Answer<>(OwnedReply.DONE, false))); // as if the failover had undone it
        Stream.generate(() -> locks.acquire("key", OPTIONS.readLock()).block()).limit(2).toList()
                .forEach(reader -> reader.release().subscribe());
        stubs.put("release", unanswered);
        virtual.store.failOver();
        virtual.pass(Duration.ofMillis(1));

        inFlight.remove(0).onError(StoreFailure.withoutEffect("the first", null));

        assertThat(errorsDroppedByFailing(1)).isEmpty();
    }

    private List<Throwable> errorsDroppedByFailing(int commands) {
        assertThat(inFlight).hasSize(commands);
        assertThat(cancels).as("cancels").isGreaterThanOrEqualTo(commands);
        inFlight.forEach(command -> command.onError(StoreFailure.outcomeUnknown("too late", null)));
        return dropped;
    }

    private LockStore stubbed(LockStore store) {
        return (LockStore) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {LockStore.class},
                (proxy, method, args) -> stubs.containsKey(method.getName()) ? stubs.get(method.getName())
                        : method.invoke(store, args));
    }
}
