package io.redislock.reactor.threads;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.netty.channel.DefaultEventLoop;
import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.FencedWrites;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/** A caller that repeats a refused call at once must not keep a thread that others depend on. */
class RetryLoopTest {

    private static final Duration BRIEF = Duration.ofMillis(100);

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(RedisServer.shared()));
    private final RedisClient client = deployment.closeAfterTest(RedisClient.create(proxy.uri()));
    private final String key = UUID.randomUUID().toString();
    private final Disposable.Composite pipelines = Disposables.composite();

    @AfterEach
    void stopLoops() {
        pipelines.dispose();
    }

    @ParameterizedTest
    @ValueSource(ints = {8, 1000})
    void closeEndsAndRunningWorkFinishesBesideLoops(int loops) {
        ReactiveRedisLocks locks =
                deployment.locks(ReactiveRedisLocks.builder(client).closeTimeout(Duration.ofSeconds(1)));
        Sinks.Empty<Void> lastStep = Sinks.empty();
        CompletableFuture<Void> begun = new CompletableFuture<>();
        CompletableFuture<String> running = locks.withLock(key, lock -> lastStep.asMono()
                .doFirst(() -> begun.complete(null)).then(locks.query(key)).thenReturn("done")).toFuture();
        assertThat(begun).succeedsWithin(PATIENCE);
        AtomicIntegerArray refusals = new AtomicIntegerArray(loops);
        CompletableFuture<Void> closed = locks.close().toFuture();
        // The reply to the query starts each loop on the event loop.
        IntStream.range(0, loops).forEach(loop -> pipelines.add(locks.query(key)
                .then(locks.withLock(key + loop, Mono::just).doOnError(refusal -> refusals.incrementAndGet(loop))
                        .retry())
                .subscribe()));
        Await.until("each loop goes round", () -> IntStream.range(0, loops).allMatch(loop -> refusals.get(loop) > 2));

        lastStep.tryEmitEmpty();

        assertThat(running).succeedsWithin(PATIENCE).isEqualTo("done");
        assertThat(closed).succeedsWithin(PATIENCE);
    }

    @ParameterizedTest
    @ValueSource(strings = {"withLock", "withLocks", "acquire", "take"})
    void unrelatedCallRunsBesideLoopsOnABusyKey(String operation) {
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client).closeTimeout(BRIEF));
        RedisLock held = locks.acquireOrFail(key).block(PATIENCE);
        pipelines.add(locks.acquire(key, locks.defaults().waitAtMost(Duration.ofHours(1))).subscribe());
        LockOptions noWait = locks.defaults().noWait();
        Mono<?> call = switch (operation) {
            case "withLock" -> locks.withLock(key, noWait, Mono::just);
            case "withLocks" -> locks.withLocks(List.of(key, key + ":b"), noWait, Mono::just);
            case "acquire" -> locks.acquire(key, noWait);
            default -> locks.take(key, "ours", PATIENCE);
        };
        AtomicIntegerArray rounds = new AtomicIntegerArray(16);

        IntStream.range(0, rounds.length()).forEach(loop -> pipelines.add(locks.query(key)
                .thenMany(call.doOnTerminate(() -> rounds.incrementAndGet(loop)).retry().repeat()).subscribe()));

        Await.until("each loop goes round",
                () -> IntStream.range(0, rounds.length()).allMatch(loop -> rounds.get(loop) > 100));
        Deployment.assertLockWorks(locks, key + ":unrelated");
        Deployment.assertStillHeld(held);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void recursiveRetryDoesNotOverflowTheStack(boolean nonBlocking) {
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client));
        locks.close().block(PATIENCE);

        Mono<String> retried = retryByRecursion(locks, 600)
                .subscribeOn(nonBlocking ? Schedulers.parallel() : Schedulers.boundedElastic());

        assertThat(retried.toFuture()).succeedsWithin(PATIENCE).isEqualTo("gave up");
    }

    private Mono<String> retryByRecursion(ReactiveRedisLocks locks, int retries) {
        return locks.withLock(key, lock -> Mono.just("ran"))
                .onErrorResume(refusal -> retries == 0 ? Mono.just("gave up") : retryByRecursion(locks, retries - 1));
    }

    @Test
    void slowLoopGivesAnEventLoopBack() {
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client));
        locks.close().block(PATIENCE);
        DefaultEventLoop loop = new DefaultEventLoop();
        pipelines.add(() -> loop.shutdownGracefully(0, 0, TimeUnit.SECONDS));

        pipelines.add(locks.acquire(key).doFirst(RetryLoopTest::computeForTwoMillis).retry()
                .subscribeOn(Schedulers.fromExecutor(loop)).subscribe());

        assertThat(loop.submit(() -> "ran")).succeedsWithin(PATIENCE).isEqualTo("ran");
    }

    @Test
    void closeEndsBesideALoopThatKeepsAnOrdinaryThread() {
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client).closeTimeout(BRIEF));
        Sinks.Empty<Void> lastStep = Sinks.empty();
        CompletableFuture<Void> begun = new CompletableFuture<>();
        locks.withLock(key, lock -> lastStep.asMono().doFirst(() -> begun.complete(null))).subscribe();
        assertThat(begun).succeedsWithin(PATIENCE);
        CompletableFuture<Void> closed = locks.close().toFuture();
        Set<Thread> threads = ConcurrentHashMap.newKeySet();
        AtomicInteger refusals = new AtomicInteger();

        pipelines.add(locks.withLock(key, Mono::just).doOnError(refusal -> {
            threads.add(Thread.currentThread());
            refusals.incrementAndGet();
        }).retry().subscribeOn(Schedulers.boundedElastic()).subscribe());
        Await.until("the loop goes round", () -> refusals.get() > 1000);
        lastStep.tryEmitEmpty();

        assertThat(closed).succeedsWithin(PATIENCE);
        assertThat(threads).hasSize(1);
    }

    /** Closing fails a pending call on its own thread, where that call's loop then begins. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void loopDoesNotKeepTheThreadThatCloses(boolean waitsForLock) {
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client).closeTimeout(BRIEF));
        if (waitsForLock) {
            locks.take(key, "theirs", PATIENCE).block(PATIENCE);
        } else {
            proxy.delayReplies(PATIENCE);
        }
        pipelines.add((waitsForLock ? locks.acquire(key) : locks.query(key)).retry().subscribe());

        assertThat(locks.close().subscribeOn(Schedulers.boundedElastic()).toFuture()).succeedsWithin(PATIENCE);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void everyOperationOfClosedLocksGivesTheThreadBack(boolean immediateScheduler) {
        ReactiveRedisLocks.Builder builder = ReactiveRedisLocks.builder(client);
        ReactiveRedisLocks locks =
                deployment.locks(immediateScheduler ? builder.scheduler(Schedulers.immediate()) : builder);

        locks.close().block(PATIENCE);

        assertThreadIsGivenBack(operationsOf(locks));
    }

    @Test
    @Tag("slow")
    void everyOperationGivesTheThreadBackInAnOutage() {
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client).closeTimeout(BRIEF));
        RedisLock held = locks.acquireOrFail(key + ":held").block(PATIENCE);

        proxy.refuse(true);
        proxy.cut();
        Await.until("the outage is known", () -> isRefusedAsUnreachable(locks.acquire(key + ":probe")));

        assertThreadIsGivenBack(operationsOf(locks));
        assertThreadIsGivenBack(Map.of("a handle's extend", held.extend(Duration.ofHours(1))));
    }

    @Test
    void callBeyondMaxPendingGivesTheThreadBack() {
        ReactiveRedisLocks locks =
                deployment.locks(ReactiveRedisLocks.builder(client).maxPending(1).closeTimeout(BRIEF));
        proxy.delayReplies(PATIENCE);
        Disposable pending = locks.acquire(key + ":pending").subscribe();

        assertThreadIsGivenBack(Map.of("withLock", locks.withLock(key, Mono::just),
                "take", locks.take(key, "ours", PATIENCE)));

        pending.dispose();
    }

    @Test
    void closedFencedWritesGiveTheThreadBack() {
        FencedWrites writes = FencedWrites.create(client);

        writes.close().block(PATIENCE);

        assertThreadIsGivenBack(Map.of("set", writes.set(key, "value", 1), "delete", writes.delete(key, 1)));
    }

    @Test
    void closingWaitsForTheFallbacksOfABatch() {
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client).closeTimeout(PATIENCE));
        Sinks.Empty<Void> firstItem = Sinks.empty();
        CompletableFuture<Void> begun = new CompletableFuture<>();
        AtomicInteger noted = new AtomicInteger();
        Flux.range(0, 501).concatMap(item -> locks
                .withLock(key + item, lock -> firstItem.asMono().doFirst(() -> begun.complete(null)))
                .onErrorResume(refusal -> Mono.fromRunnable(noted::incrementAndGet))).subscribe();
        assertThat(begun).succeedsWithin(PATIENCE);
        CompletableFuture<Integer> notedAtClose = locks.close().then(Mono.fromSupplier(noted::get)).toFuture();

        firstItem.tryEmitEmpty();

        assertThat(notedAtClose).succeedsWithin(PATIENCE).isEqualTo(500);
    }

    private Map<String, Mono<?>> operationsOf(ReactiveRedisLocks locks) {
        return Map.ofEntries(Map.entry("acquire", locks.acquire(key)),
                Map.entry("withLock", locks.withLock(key, Mono::just)),
                Map.entry("withLockMany", locks.withLockMany(key, Flux::just).then()),
                Map.entry("withLockCallable", locks.withLockCallable(key, lock -> true)),
                Map.entry("withLocks", locks.withLocks(List.of(key, key + ":b"), Mono::just)),
                Map.entry("Reactor's usingWhen",
                        Mono.usingWhen(locks.acquireOrFail(key), Mono::just, RedisLock::release)),
                Map.entry("usingWhen", RedisLock.usingWhen(locks.acquireOrFail(key), Mono::just)),
                Map.entry("singleFlight", locks.singleFlight(key, Mono.empty(), Mono::just)),
                Map.entry("take", locks.take(key, "ours", PATIENCE)),
                Map.entry("release", locks.release(key, "ours")),
                Map.entry("extend", locks.extend(key, "ours", PATIENCE)),
                Map.entry("query", locks.query(key)),
                Map.entry("inspect", locks.inspect(key)));
    }

    private static void computeForTwoMillis() {
        long start = System.nanoTime();
        while (System.nanoTime() - start < TimeUnit.MILLISECONDS.toNanos(2)) {
            // BlockHound forbids both sleeping and onSpinWait() here.
        }
    }

    private static boolean isRefusedAsUnreachable(Mono<?> call) {
        return call.thenReturn(false).timeout(BRIEF, Mono.just(false))
                .onErrorResume(failure -> Mono.just(failure.getMessage().contains("cannot be reached")))
                .block(PATIENCE);
    }

    private void assertThreadIsGivenBack(Map<String, Mono<?>> calls) {
        Scheduler shared = Schedulers.newSingle("shared");
        pipelines.add(shared);
        Mono<Thread> nextTask = Mono.fromSupplier(Thread::currentThread).subscribeOn(shared);
        calls.forEach((name, call) -> {
            CompletableFuture<Throwable> refusal = new CompletableFuture<>();
            Disposable loop = call.doOnError(refusal::complete).retry().subscribeOn(shared).subscribe();
            pipelines.add(loop);

            assertThat(nextTask.toFuture()).as(name).succeedsWithin(PATIENCE);
            assertThat(refusal).as(name).succeedsWithin(PATIENCE).isInstanceOf(LockUnavailableException.class);
            loop.dispose();
        });
    }
}
