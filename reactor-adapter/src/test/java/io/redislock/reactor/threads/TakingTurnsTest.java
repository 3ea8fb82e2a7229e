package io.redislock.reactor.threads;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.FencedWrites;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.function.Supplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * Other calls run beside an endless job, which keeps the overflow pool's queue full. Their waits are counted in items
 * of that job. A FIFO queue would let nearly all of them go before a request, and turns that ignore time would put one
 * between every two cheap tasks.
 */
@Tag("slow")
class TakingTurnsTest {

    private static final int CONCURRENCY = 128 * Runtime.getRuntime().availableProcessors();
    private static final int REQUESTS = 21;
    private static final int CALLERS = 4000;
    private static final int PAGE = 1000;

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onTheSharedServer();

    private final ReactiveRedisLocks locks = FIXTURE.locks();
    private final String prefix = FIXTURE.freshKey();
    private final AtomicInteger items = new AtomicInteger();
    private final AtomicBoolean running = new AtomicBoolean(true);

    @Test
    void underALock() {
        assertRequestsTakeTurns(key -> locks.withLock(key, Mono::just), false);
    }

    @Test
    void mergedIntoOneStreamWithTheJob() {
        assertRequestsTakeTurns(key -> locks.withLock(key, Mono::just), true);
    }

    @Test
    void underSeveralKeys() {
        assertRequestsTakeTurns(key -> locks.withLocks(List.of(key, key + ":second"), Mono::just), false);
    }

    @Test
    void afterAnExtension() {
        assertRequestsTakeTurns(key -> locks.extend(key, "owner", Duration.ofMinutes(1)), false);
    }

    @Test
    void afterAFlight() {
        assertRequestsTakeTurns(key -> locks.singleFlight(key, Mono.<RedisLock>empty(), Mono::just), false);
    }

    @Test
    void afterAFencedWrite() {
        FencedWrites writes = FIXTURE.writes();

        assertRequestsTakeTurns(key -> writes.delete(key, 1), false);
    }

    @Test
    void callersOfOneFlightDoNotEachWaitForASlowItem() {
        int waited = besideSlowItems(() -> {
            Sinks.One<Integer> load = Sinks.one();
            Mono<Integer> call = locks.singleFlight(prefix, Mono.<Integer>empty(), lock -> load.asMono());
            CompletableFuture<Integer> waits = Flux.range(0, CALLERS)
                    .flatMap(caller -> Mono.fromFuture(call.map(before -> items.get() - before).toFuture()), CALLERS)
                    .reduce(Math::max).toFuture();
            Await.until("the load has begun", () -> load.currentSubscriberCount() > 0);
            load.tryEmitValue(items.get());
            return Mono.fromFuture(waits);
        });

        assertThat(waited).isLessThan(CALLERS / 16);
    }

    @Test
    void aPageOfCheapItemsDoesNotAlternateWithSlowOnes() {
        int waited = besideSlowItems(() -> {
            int before = items.get();
            return Flux.range(0, PAGE)
                    .flatMap(item -> locks.withLock(prefix + ":page:" + item,
                            lock -> Mono.fromRunnable(() -> spin(Duration.ofNanos(300_000)))), PAGE)
                    .then(Mono.fromSupplier(() -> items.get() - before));
        });

        assertThat(waited).isLessThan(PAGE / 2);
    }

    /** Returns the wait that the calls report, less the items that may have been queued before them. */
    private int besideSlowItems(Supplier<Mono<Integer>> calls) {
        int concurrency = 16 * Runtime.getRuntime().availableProcessors();
        CompletableFuture<?> job = Flux.range(0, Integer.MAX_VALUE).takeWhile(item -> running.get())
                .flatMap(item -> locks.withLock(prefix + ":item:" + item,
                        lock -> Mono.fromRunnable(() -> compute(Duration.ofMillis(8)))), concurrency)
                .then().toFuture();
        try {
            Await.until("the job runs", () -> items.get() > 2 * concurrency);
            return calls.get().block(Await.PATIENCE.multipliedBy(4)) - concurrency;
        } finally {
            running.set(false);
            assertThat(job).succeedsWithin(Await.PATIENCE);
        }
    }

    private void assertRequestsTakeTurns(Function<String, Mono<?>> call, boolean merged) {
        Flux<Integer> job = Flux.range(0, Integer.MAX_VALUE).takeWhile(item -> running.get())
                .flatMap(item -> call.apply(prefix + ":item:" + item)
                        .doOnNext(result -> compute(Duration.ofMillis(2))), CONCURRENCY)
                .thenMany(Flux.empty());
        Flux<Integer> requests = Flux.range(0, REQUESTS).concatMap(request -> Mono.delay(Duration.ofMillis(20))
                        .map(tick -> items.get())
                        .flatMap(before -> call.apply(prefix + ":request:" + request).map(end -> items.get() - before)))
                .delaySubscription(Flux.interval(Duration.ofMillis(10)).filter(tick -> items.get() > 2 * CONCURRENCY))
                .doFinally(end -> running.set(false));

        CompletableFuture<?> separateJob = (merged ? Flux.empty() : job).then().toFuture();
        List<Integer> waits = (merged ? Flux.merge(job, requests) : requests).sort().collectList()
                .block(Await.PATIENCE.multipliedBy(4));

        assertThat(separateJob).succeedsWithin(Await.PATIENCE);
        assertThat(waits.get(REQUESTS / 2)).as("the median of %s", waits).isLessThan(CONCURRENCY / 4);
    }

    private void compute(Duration time) {
        spin(time);
        items.incrementAndGet();
    }

    private void spin(Duration time) {
        long end = System.nanoTime() + time.toNanos();
        long left;
        do {
            left = end - System.nanoTime();
        } while (left > 0 && running.get());
    }
}
