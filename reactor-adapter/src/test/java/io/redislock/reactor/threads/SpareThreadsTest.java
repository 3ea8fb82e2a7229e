package io.redislock.reactor.threads;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.micrometer.context.ContextRegistry;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Hooks;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;
import reactor.util.context.Context;

/** Functions that hold their locks while {@code boundedElastic()} has no thread for them. */
class SpareThreadsTest {

    @RegisterExtension
    static final LocksFixture REDIS = LocksFixture.onTheSharedServer();

    private static final int POOL_SIZE = 20;
    private static final int QUEUE_CAPACITY = 1_000;
    private static final int MAX_SPARE_THREADS = 256;

    private final ReactiveRedisLocks locks = REDIS.locks();
    private final CompletableFuture<Void> gate = new CompletableFuture<>();
    private final Scheduler elastic = Schedulers.newBoundedElastic(POOL_SIZE, QUEUE_CAPACITY, "elastic", 60, true);
    private Schedulers.Snapshot shared;

    /** The same size on every machine, and nothing that other tests have left running. */
    @BeforeEach
    void replaceBoundedElastic() {
        shared = Schedulers.setFactoryWithSnapshot(new Schedulers.Factory() {
            @Override
            public Scheduler newBoundedElastic(int threads, int tasks, ThreadFactory factory, int idleSeconds) {
                return elastic;
            }
        });
    }

    @AfterEach
    void restore() {
        gate.complete(null);
        Schedulers.resetFrom(shared);
        elastic.dispose();
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void holderOfTheKeyThatEveryThreadWaitsForRuns() {
        String ledger = REDIS.freshKey();
        RedisLock first = locks.acquireOrFail(ledger).block(PATIENCE);
        CompletableFuture<String> direct = locks.withLockCallable(ledger, RedisLock::key).toFuture();
        CountDownLatch running = new CountDownLatch(POOL_SIZE);
        CompletableFuture<Long> nesting = Flux.range(0, POOL_SIZE).flatMap(i -> locks.withLockCallable(REDIS.freshKey(),
                outer -> {
                    running.countDown();
                    return locks.withLockCallable(ledger, RedisLock::key).block();
                })).count().toFuture();
        Await.until("every thread has a function", () -> running.getCount() == 0);

        first.release().block(PATIENCE);

        assertThat(nesting).succeedsWithin(PATIENCE).isEqualTo((long) POOL_SIZE);
        assertThat(direct).succeedsWithin(PATIENCE);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void functionDoesNotWaitBehindItsOwnCaller() {
        CyclicBarrier all = new CyclicBarrier(POOL_SIZE);
        AtomicInteger calls = new AtomicInteger();

        Flux.range(0, POOL_SIZE).flatMap(i -> Mono.fromCallable(() -> {
            String key = REDIS.freshKey();
            all.await();
            for (int round = 0; round < 5; round++) {
                locks.withLockCallable(key, lock -> calls.incrementAndGet()).block();
            }
            return key;
        }).subscribeOn(Schedulers.boundedElastic())).blockLast(PATIENCE);

        assertThat(calls).hasValue(5 * POOL_SIZE);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void spareThreadIsANamedDaemonThatMayBlockAndEndsWithItsWork() {
        occupy();

        Thread spare = thread().block(PATIENCE);

        assertSpare(spare);
        assertThat(spare.isDaemon()).isTrue();
        assertThat(Schedulers.isNonBlockingThread(spare)).isFalse();
        assertThat(spare.getClass()).as("an interrupt would close a virtual thread's socket").isEqualTo(Thread.class);
        Await.until("it has ended", () -> !spare.isAlive());
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void fullSchedulerFailsNoCall() {
        occupy();
        IntStream.range(0, POOL_SIZE * QUEUE_CAPACITY).forEach(i -> elastic.schedule(gate::join));

        assertSpare(thread().block(PATIENCE));
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void disposedSchedulerFailsNoCall() {
        Schedulers.boundedElastic();
        elastic.dispose();

        assertSpare(thread().block(PATIENCE));
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void functionKeepsItsThreadLocalsAndCanJoinItsLock() {
        ThreadLocal<String> user = new ThreadLocal<>();
        String key = REDIS.freshKey();
        ContextRegistry.getInstance().registerThreadLocalAccessor("user", user);
        Hooks.enableAutomaticContextPropagation();
        try {
            occupy();
            Mono<List<String>> seen = locks.withLockCallable(key, outer -> List.of(user.get(),
                    locks.withLockCallable(key, LocksFixture.PATIENT.reentrant(), inner -> user.get()).block()));

            assertThat(seen.contextWrite(Context.of("user", "ann")).block(PATIENCE)).containsExactly("ann", "ann");
        } finally {
            Hooks.disableAutomaticContextPropagation();
            ContextRegistry.getInstance().removeThreadLocalAccessor("user");
        }
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void cancelInterruptsAFunctionOnASpareThread() {
        occupy();
        String key = REDIS.freshKey();
        CountDownLatch begun = new CountDownLatch(1);
        CompletableFuture<Void> call = locks.withLockCallable(key, lock -> {
            begun.countDown();
            return gate.get();
        }).toFuture();
        Await.until("the function runs", () -> begun.getCount() == 0);

        call.cancel(true);

        Await.until("the lock is released", () -> !REDIS.exists(key));
    }

    /** When the gate opens, the scheduler's threads and the spare ones race for each function. */
    @Test
    @Tag("slow")
    void beyondTheBoundFunctionsWaitWithAWarningAndThenRunOnce() {
        int functions = 10_000;
        AtomicIntegerArray runs = new AtomicIntegerArray(functions);
        AtomicInteger running = new AtomicInteger();
        try (LoggedLines log = new LoggedLines()) {
            CompletableFuture<Long> calls = Flux.range(0, functions).flatMap(i -> locks.withLockCallable(
                    REDIS.freshKey(), LocksFixture.PATIENT.waitAtMost(PATIENCE), lock -> {
                        running.incrementAndGet();
                        gate.get();
                        return runs.incrementAndGet(i);
                    }), functions).count().toFuture();
            Await.until("all threads are taken", () -> running.get() >= POOL_SIZE + MAX_SPARE_THREADS);
            Await.until("all locks are held", () -> locks.holds().size() == functions);
            Await.until("a warning, which one of another test may put off", () -> {
                thread().subscribe();
                return Await.within(Duration.ofSeconds(1), () -> !log.with("spare threads").isEmpty());
            });
            assertThat(running).hasValue(POOL_SIZE + MAX_SPARE_THREADS);

            gate.complete(null);

            assertThat(calls).succeedsWithin(PATIENCE).isEqualTo((long) functions);
        }
        assertThat(IntStream.range(0, functions).map(runs::get).distinct()).containsExactly(1);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void everyFunctionCanNestWhenAllSpareThreadsAreTaken() {
        int functions = POOL_SIZE + MAX_SPARE_THREADS;
        CyclicBarrier all = new CyclicBarrier(functions);
        List<String> threads = new CopyOnWriteArrayList<>();
        Mono<Integer> call = Mono.defer(() -> locks.withLockCallable(REDIS.freshKey(), outer -> {
            threads.add(Thread.currentThread().getName());
            return locks.withLockCallable(REDIS.freshKey(), inner -> all.await()).block();
        }));

        // In a burst, a slow thread of the scheduler can lose all its functions to spare threads, and stay idle.
        List<CompletableFuture<Integer>> first = new ArrayList<>();
        while (threads.stream().filter(name -> name.startsWith("elastic")).count() < POOL_SIZE) {
            first.add(call.toFuture());
            Await.until("the function runs", () -> threads.size() == first.size());
        }
        Flux<Integer> calls = Flux.range(0, functions)
                .flatMap(i -> i < first.size() ? Mono.fromFuture(first.get(i)) : call, functions);

        assertThat(calls.count().block(PATIENCE)).isEqualTo(functions);
    }

    private void occupy() {
        IntStream.range(0, POOL_SIZE).forEach(i -> elastic.schedule(gate::join));
        Await.until("every thread waits", () -> gate.getNumberOfDependents() == POOL_SIZE);
    }

    private Mono<Thread> thread() {
        return locks.withLockCallable(REDIS.freshKey(), lock -> Thread.currentThread());
    }

    private static void assertSpare(Thread thread) {
        assertThat(thread.getName()).matches("redislock-spare-\\d+");
    }
}
