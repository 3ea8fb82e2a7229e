package io.redislock.spring.boot.internal.web;

import static io.redislock.spring.boot.internal.web.MockRequests.contextOf;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.Selector;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.core.scheduler.Schedulers;
import reactor.test.scheduler.VirtualTimeScheduler;

/** Which results return to the event loop of their request. The test runs the loop's tasks itself. */
class RequestLoopTest {

    private final VirtualTimeScheduler time = VirtualTimeScheduler.getOrSet();
    private final ReactiveRedisLocks locks = new InMemoryLocks();
    private final Queue<Runnable> tasks = new ArrayDeque<>();
    private final Sinks.Empty<Void> gate = Sinks.empty();
    private final List<Object> results = new ArrayList<>();
    private boolean onEventLoop = true;
    private boolean shutDown;
    private Selector sockets;
    private Thread loop;
    private LockedRequest request;

    @BeforeEach
    void startLoop() throws IOException {
        CompletableFuture<RequestLoop> started = new CompletableFuture<>();
        sockets = Selector.open();
        loop = new Thread(() -> {
            started.complete(new RequestLoop(Thread.currentThread(), this::enqueue, () -> onEventLoop));
            try {
                sockets.select();
            } catch (IOException failure) {
                throw new UncheckedIOException(failure);
            }
            while (!Thread.interrupted()) {
                LockSupport.park();
            }
        });
        loop.start();
        request = MockRequests.postOn(started.join());
        Await.until("the loop is idle", () -> loop.getStackTrace()[0].isNativeMethod()
                && loop.getStackTrace()[0].getClassName().startsWith("sun.nio.ch"));
    }

    @AfterEach
    void close() throws Exception {
        loop.interrupt();
        loop.join();
        sockets.close();
        locks.close().subscribe();
        VirtualTimeScheduler.reset();
    }

    @Test
    void resultWaitsForTheLoopAfterItsLockIsFree() {
        handle(locked("order"));
        assertThat(results).isEmpty();
        assertThat(locks.holds()).isEmpty();

        tasks.remove().run();
        time.advanceTimeBy(Duration.ofSeconds(1));

        assertThat(results).containsExactly("order");
    }

    @Test
    void loopThatDoesNotStartTheResultLosesIt() {
        handle(locked("order"));

        time.advanceTimeBy(Duration.ofMillis(50));
        assertThat(results).containsExactly("order");

        tasks.remove().run();
        assertThat(results).containsExactly("order");
    }

    @Test
    void parkedLoopGetsNoResult() {
        sockets.wakeup();
        Await.until("the loop is parked", () -> loop.getState() == Thread.State.WAITING);

        handle(locked("order"));

        assertThat(results).containsExactly("order");
    }

    @Test
    void loopThatIsShutDownGetsNoResult() {
        shutDown = true;

        handle(locked("order"));

        assertThat(results).containsExactly("order");
    }

    @Test
    void loopGetsNoResultOfABatch() {
        handle(Flux.just("a", "b").flatMap(key -> locks.withLock(key, lock -> gate.asMono().thenReturn(key)))
                .concatWith(locked("last")));

        gate.tryEmitEmpty();

        assertThat(results).containsExactly("a", "b", "last");
    }

    @Test
    void loopGetsTheResultsOfCallsThatFollowEachOther() {
        handle(locked("a").concatWith(locked("b")));

        tasks.remove().run();
        assertThat(results).containsExactly("a");
        tasks.remove().run();

        assertThat(results).containsExactly("a", "b");
    }

    @Test
    void loopGetsNoResultOfWorkOnAThreadThatMayBlock() {
        onEventLoop = false;

        handle(locked("order"));

        assertThat(results).containsExactly("order");
    }

    @Test
    void enclosingLockIsNotHeldWhileAResultWaits() {
        handle(locks.withLock("outer", lock -> locked("inner")));

        assertThat(locks.holds()).isEmpty();
        assertThat(tasks).hasSize(1);
    }

    @Test
    void configuredSchedulerKeepsItsResults() {
        ReactiveRedisLocks scheduled = new InMemoryLocks(LockOptions.defaults(), Schedulers.immediate());

        handle(scheduled.withLock("order", lock -> Mono.just("order")));

        assertThat(results).containsExactly("order");
    }

    @Test
    void jobThatOutlivesItsRequestLeavesTheLoopAlone() {
        request.end(System.nanoTime()).subscribe();

        handle(locked("order"));

        assertThat(results).containsExactly("order");
    }

    @Test
    void renewalAndLossNeedNoLoop() {
        handle(locks.withLock("long", LockOptions.defaults().expiry(Duration.ofSeconds(3)), lock -> Mono.never()));
        time.advanceTimeBy(Duration.ofSeconds(10));
        assertThat(results).isEmpty();

        locks.query("long").flatMap(owner -> locks.release("long", owner)).subscribe();
        time.advanceTimeBy(Duration.ofSeconds(3));

        assertThat(results).singleElement().isInstanceOf(LockLostException.class);
        assertThat(tasks).isEmpty();
    }

    @Test
    void closingWaitsForTheResult() {
        handle(locked("order"));
        CompletableFuture<Void> closed = locks.close().toFuture();
        assertThat(closed).isNotDone();

        tasks.remove().run();

        assertThat(results).containsExactly("order");
        assertThat(closed).isCompleted();
    }

    private void enqueue(Runnable task) {
        if (shutDown) {
            throw new RejectedExecutionException("shut down");
        }
        tasks.add(task);
    }

    private Mono<String> locked(String key) {
        return locks.withLock(key, lock -> Mono.just(key));
    }

    private void handle(Publisher<?> handler) {
        Flux.from(handler).contextWrite(contextOf(request)).subscribe(results::add, results::add);
    }
}
