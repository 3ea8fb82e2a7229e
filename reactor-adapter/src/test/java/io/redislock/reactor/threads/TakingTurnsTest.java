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
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * Requests run beside an endless job of the same calls, which keeps the overflow pool's queue full. Their waits are
 * counted in items of that job, of which a FIFO queue would let nearly all go first.
 */
@Tag("slow")
class TakingTurnsTest {

    private static final int CONCURRENCY = 128 * Runtime.getRuntime().availableProcessors();
    private static final int REQUESTS = 21;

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

    private void assertRequestsTakeTurns(Function<String, Mono<?>> call, boolean merged) {
        Flux<Integer> job = Flux.range(0, Integer.MAX_VALUE).takeWhile(item -> running.get())
                .flatMap(item -> call.apply(prefix + ":item:" + item).doOnNext(result -> compute()), CONCURRENCY)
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

    private void compute() {
        long end = System.nanoTime() + Duration.ofMillis(2).toNanos();
        long left;
        do {
            left = end - System.nanoTime();
        } while (left > 0 && running.get());
        items.incrementAndGet();
    }
}
