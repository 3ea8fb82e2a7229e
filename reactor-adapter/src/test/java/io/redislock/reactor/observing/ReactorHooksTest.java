package io.redislock.reactor.observing;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Hooks;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;
import reactor.core.scheduler.Schedulers;

/** The hooks that tracing agents install, and applications too. */
class ReactorHooksTest {

    private static final String HOOK = ReactorHooksTest.class.getName();

    private final RedisClient client = RedisClient.create(RedisServer.shared().uri());
    private final ReactiveRedisLocks locks = ReactiveRedisLocks.create(client);
    private final String key = UUID.randomUUID().toString();
    private final Set<Publisher<?>> assembled = ConcurrentHashMap.newKeySet();

    @BeforeEach
    void hookAssembly() {
        Hooks.onEachOperator(HOOK, publisher -> {
            Publisher<Object> lifted = Operators.lift((source, subscriber) -> subscriber).apply(publisher);
            assembled.add(lifted);
            return lifted;
        });
    }

    @AfterEach
    void close() {
        Hooks.resetOnEachOperator(HOOK);
        Schedulers.resetOnScheduleHook(HOOK);
        locks.close().block(Await.PATIENCE);
        client.close();
    }

    @Test
    void everyPublisherPassesTheAssemblyHooks() {
        Duration minute = Duration.ofMinutes(1);
        List<String> keys = List.of(key, key + "2");
        RedisLock lock = locks.acquireOrFail(key).block(Await.PATIENCE);

        assertThat(List.<Publisher<?>>of(locks.acquire(key), locks.acquireOrFail(key),
                locks.withLock(key, Mono::just), locks.withLockMany(key, Mono::just),
                locks.withLockCallable(key, held -> held), locks.withLocks(keys, Mono::just),
                locks.withLocksMany(keys, Mono::just), locks.withLocksCallable(keys, held -> held),
                locks.whileLeader(key, Mono::just), locks.singleFlight(key, Mono.empty(), Mono::just),
                locks.take(key, "owner", minute), locks.extend(key, "owner", minute), locks.release(key, "owner"),
                locks.query(key), locks.inspect(key), locks.revoke(key), locks.close(),
                RedisLock.usingWhen(locks.acquire(key), Mono::just),
                RedisLock.usingWhenMany(locks.acquire(key), Mono::just),
                lock.extend(minute), lock.lost(), lock.release()))
                .allMatch(assembled::contains);
        lock.release().block(Await.PATIENCE);
    }

    @Test
    void aScheduleHookThatClearsItsThreadLocalLeavesTheCallersAlone() {
        ThreadLocal<String> tenant = clearedAfterEachTask();
        tenant.set("holder");
        RedisLock lock = locks.acquireOrFail(key).block(Await.PATIENCE);
        CompletableFuture<RedisLock> waiter = locks.withLock(key, Mono::just).toFuture();

        assertThat(locks.acquire(key, locks.defaults().noWait()).block(Await.PATIENCE)).isNull();
        lock.release().block(Await.PATIENCE);

        assertThat(waiter).succeedsWithin(Await.PATIENCE);
        assertThat(tenant.get()).isEqualTo("holder");
    }

    @Test
    void aSchedulerThatRunsOnTheCallersThreadLeavesItsThreadLocalAlone() {
        ReactiveRedisLocks inPlace = ReactiveRedisLocks.builder(client).scheduler(Schedulers.immediate()).build();
        inPlace.close().block(Await.PATIENCE);
        ThreadLocal<String> tenant = clearedAfterEachTask();
        tenant.set("caller");

        assertThat(inPlace.acquire(key).toFuture()).isCompletedExceptionally();

        assertThat(tenant.get()).isEqualTo("caller");
    }

    private static ThreadLocal<String> clearedAfterEachTask() {
        ThreadLocal<String> tenant = new ThreadLocal<>();
        Schedulers.onScheduleHook(HOOK, task -> {
            String captured = tenant.get();
            return () -> {
                tenant.set(captured);
                task.run();
                tenant.remove();
            };
        });
        return tenant;
    }

    @Test
    void aScheduleHookThatThrowsAfterItsTaskLetsTheCallEnd() {
        locks.query(key).block(Await.PATIENCE);
        Schedulers.onScheduleHook(HOOK, task -> () -> {
            task.run();
            throw new IllegalStateException("no request to clean up after");
        });

        RedisLock lock = locks.acquireOrFail(key).flux().blockLast(Await.PATIENCE);

        assertThat(lock.release().flux().blockLast(Await.PATIENCE)).isTrue();
    }

    @Test
    void aScheduleHookThatThrowsDropsNoLock() {
        Schedulers.onScheduleHook(HOOK, task -> () -> {
            if (Thread.currentThread().getName().startsWith("lettuce-")) {
                throw new IllegalStateException("no request on this thread");
            }
            task.run();
        });

        assertThat(locks.withLock(key, lock -> Mono.just("done")).block(Await.PATIENCE)).isEqualTo("done");
        assertThat(locks.query(key).block(Await.PATIENCE)).isNull();
    }

    @Test
    void aScheduleHookThatCannotCaptureFailsNoCall() {
        Schedulers.onScheduleHook(HOOK, task -> {
            throw new IllegalStateException("no request on this thread");
        });

        assertThat(locks.withLock(key, lock -> Mono.just("done")).block(Await.PATIENCE)).isEqualTo("done");
    }
}
