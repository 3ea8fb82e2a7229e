package io.redislock.reactor.threads;

import static io.redislock.RedisLockException.unavailable;
import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.netty.channel.DefaultEventLoop;
import io.netty.util.concurrent.FastThreadLocalThread;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;
import reactor.test.StepVerifier;
import reactor.util.retry.Retry;

/** A refusal stays on its caller's thread, unless a loop or a batch keeps a thread that others depend on. */
class RefusalThreadTest {

    private static final int CALLS = 200;

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(RedisServer.shared()));
    private final ReactiveRedisLocks locks =
            deployment.locks(ReactiveRedisLocks.builder(deployment.closeAfterTest(RedisClient.create(proxy.uri()))));
    private final String key = UUID.randomUUID().toString();

    @Test
    @Tag("slow")
    void batchOnAnOrdinaryThreadKeepsEveryBookingInAnOutage() {
        proxy.refuse(true);
        proxy.cut();
        Await.until("calls are refused at once", () -> locks.acquire(key).then(Mono.just(false)).onErrorReturn(true)
                .timeout(Duration.ofMillis(100), Mono.just(false)).block(PATIENCE));
        ThreadLocal<List<Integer>> bookings = ThreadLocal.withInitial(ArrayList::new);

        Flux.range(0, CALLS).flatMap(id -> locks.withLockCallable(key, lock -> false)
                .onErrorResume(unavailable(), refusal -> Mono.just(bookings.get().add(id)))).blockLast(PATIENCE);

        assertThat(bookings.get()).isEqualTo(IntStream.range(0, CALLS).boxed().toList());
    }

    @Test
    void delayedRetryEndsInVirtualTime() {
        locks.close().block(PATIENCE);

        StepVerifier.withVirtualTime(() -> locks.withLock(key, Mono::just).retryWhen(
                        Retry.fixedDelay(CALLS, Duration.ofSeconds(1))
                                .onRetryExhaustedThrow((spec, last) -> last.failure())))
                .thenAwait(Duration.ofSeconds(CALLS))
                .expectError(LockUnavailableException.class).verify(PATIENCE);
    }

    /** Frameworks on Netty give their blocking workers this class too. */
    @Test
    void batchStaysOnANettyThreadThatIsNoEventLoop() {
        locks.close().block(PATIENCE);
        Scheduler workers = Schedulers.fromExecutor(task -> new FastThreadLocalThread(task).start());

        assertThat(Flux.range(0, CALLS).concatMap(id -> threadOfRefusal()).distinct().subscribeOn(workers)
                .collectList().block(PATIENCE)).hasSize(1);
    }

    @Test
    void separateCallsStayOnTheirEventLoop() {
        locks.close().block(PATIENCE);
        DefaultEventLoop loop = new DefaultEventLoop();
        deployment.closeAfterTest((AutoCloseable) () -> loop.shutdownGracefully(0, 0, TimeUnit.SECONDS));
        Mono<Thread> call = threadOfRefusal().subscribeOn(Schedulers.fromExecutor(loop));

        assertThat(IntStream.range(0, 10 * CALLS).mapToObj(id -> call.block(PATIENCE)).distinct()).hasSize(1);
    }

    @Test
    void spacedCallsStayOnTheirNonBlockingThread() {
        locks.close().block(PATIENCE);
        Mono<Thread> call = Mono.delay(Duration.ofMillis(1), Schedulers.single()).then(threadOfRefusal());

        assertThat(call.repeat(CALLS).distinct().collectList().block(PATIENCE)).hasSize(1);
    }

    @Test
    void refusalsBetweenWaitingCallsStayOnTheirNonBlockingThread() {
        locks.acquireOrFail(key).block(PATIENCE);
        locks.acquire(key).onErrorComplete().subscribe();
        locks.query(key).block(PATIENCE);
        Mono<Thread> busy = locks.acquire(key, locks.defaults().noWait()).then(Mono.fromSupplier(Thread::currentThread))
                .doFirst(() -> locks.acquire(key).subscribe().dispose());
        long end = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(200);

        assertThat(busy.repeat(() -> System.nanoTime() - end < 0).distinct().subscribeOn(Schedulers.single())
                .collectList().block(PATIENCE)).hasSize(1);
    }

    private Mono<Thread> threadOfRefusal() {
        return locks.withLock(key, lock -> Mono.<Thread>empty())
                .onErrorResume(unavailable(), refusal -> Mono.just(Thread.currentThread()));
    }
}
