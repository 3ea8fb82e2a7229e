package io.redislock.examples.quickstart;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;

import io.lettuce.core.RedisClient;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

import static org.assertj.core.api.Assertions.assertThat;

/** Runs the documented example of each kind of lock on a real Redis. */
class KindsUseTest {

    private final EmbeddedRedis redis = EmbeddedRedis.start();
    private final RedisClient client = RedisClient.create(redis.uri());
    private final ReactiveRedisLocks locks = ReactiveRedisLocks.builder(client)
            .defaults(LockOptions.defaults().commandTimeout(Await.PATIENCE).waitAtMost(Await.PATIENCE))
            .build();

    private final Map<String, Long> balances = new ConcurrentHashMap<>(Map.of("a", 100L, "b", 100L));
    private final List<RedisLock> terms = new CopyOnWriteArrayList<>();
    private final AtomicInteger started = new AtomicInteger();
    private final Sinks.Empty<Void> finish = Sinks.empty();

    @AfterEach
    void close() {
        try (redis; client) {
            locks.close().block(Await.PATIENCE);
        }
    }

    // snippet: several-keys
    Mono<Void> transfer(String from, String to, long amount) {
        return locks.withLocks(List.of("account:" + from, "account:" + to),
                held -> add(from, -amount).then(add(to, amount)));
    }
    // end

    @Test
    void oppositeTransfersNeitherDeadlockNorLoseUpdates() {
        Flux.range(0, 10)
                .flatMap(round -> Mono.when(transfer("a", "b", 3), transfer("b", "a", 1)))
                .blockLast(Await.PATIENCE);

        assertThat(balances).isEqualTo(Map.of("a", 80L, "b", 120L));
    }

    private Mono<String> quote() {
        // snippet: permits
        LockOptions three = locks.defaults().permits(3).finishOnCancel();
        Mono<String> quote = locks.withLock("partner-api", three, permit -> fetch());
        // end
        return quote;
    }

    @Test
    void partnerSeesThreeCallsAlthoughTwelveClientsGiveUp() {
        for (int client = 1; client <= 12; client++) {
            int startedBefore = started.get();
            Disposable request = quote().subscribe();
            Await.until("the call runs or waits",
                    () -> started.get() > startedBefore || startedBefore >= 3 && !locks.inUse().waiting().isEmpty());
            request.dispose();
        }
        assertThat(started).hasValue(3);

        finish.tryEmitEmpty();
        assertThat(quote().block(Await.PATIENCE)).isEqualTo("fetched");
    }

    @Test
    void fourthCallerWaitsForAPermit() {
        Mono<String> quote = quote();

        var quotes = Flux.merge(quote, quote, quote, quote).collectList().toFuture();
        Await.until("three calls run", () -> started.get() >= 3);
        awaitWaiter();
        assertThat(started).hasValue(3);

        finish.tryEmitEmpty();
        assertThat(Mono.fromFuture(quotes).block(Await.PATIENCE)).hasSize(4);
    }

    @Test
    void writerWaitsForConcurrentReaders() {
        // snippet: read-write
        Mono<String> read = locks.withLock("catalog", locks.defaults().readLock(), lock -> fetch());
        Mono<String> write = locks.withLock("catalog", lock -> update());
        // end

        Flux.merge(read, read).subscribe();
        Await.until("both readers run", () -> started.get() == 2);
        var written = write.toFuture();
        awaitWaiter();
        assertThat(written).isNotDone();

        finish.tryEmitEmpty();
        assertThat(written).succeedsWithin(Await.PATIENCE).isEqualTo("updated");
    }

    @Test
    void nestedCallJoinsTheEnclosingLock() {
        // snippet: reentrant
        Mono<String> inner = locks.withLock("order:7", locks.defaults().reentrant(), lock -> update());
        Mono<String> outer = locks.withLock("order:7", lock -> inner);
        // end

        assertThat(outer.block(Await.PATIENCE)).isEqualTo("updated");
    }

    @Test
    void nextCandidateTakesOverWithAHigherToken() {
        Disposable first = campaign();
        Await.until("the first leads", () -> terms.size() == 1);
        Disposable second = campaign();
        awaitWaiter();
        assertThat(terms).hasSize(1);

        first.dispose();
        Await.until("the second leads", () -> terms.size() == 2);
        assertThat(terms.get(1).fencingToken().orElseThrow()).isGreaterThan(terms.get(0).fencingToken().orElseThrow());
        second.dispose();
    }

    @Test
    void disposedLeaderFinishesItsBatchAndHandsOverWhileOtherWorkDrains() {
        ReactiveRedisLocks closing = ReactiveRedisLocks.builder(client)
                .defaults(locks.defaults())
                .drainTimeout(Await.PATIENCE.multipliedBy(2))
                .build();
        List<String> sent = new CopyOnWriteArrayList<>();
        Mono<String> batch = closing.withLock("outbox", closing.defaults().reentrant().finishOnCancel(),
                lock -> fetch().doOnNext(sent::add));
        Disposable candidacy = closing.whileLeader("outbox", term -> Flux.interval(Duration.ofMillis(1))
                .onBackpressureDrop()
                .concatMap(tick -> batch)).subscribe();
        Sinks.One<String> receipt = Sinks.one();
        var payment = closing.withLock("order:7", lock -> receipt.asMono()).toFuture();
        Await.until("a batch and the payment run", () -> started.get() == 1 && receipt.currentSubscriberCount() == 1);
        Disposable successor = campaign();
        awaitWaiter();

        candidacy.dispose();
        var closed = closing.close().toFuture();
        assertThat(locks.query("outbox").block(Await.PATIENCE)).isNotNull();
        assertThat(terms).isEmpty();

        finish.tryEmitEmpty();
        Await.until("the successor leads", () -> terms.size() == 1);
        assertThat(sent).hasSize(1);
        assertThat(closed).isNotDone();

        receipt.tryEmitValue("paid");
        assertThat(payment).succeedsWithin(Await.PATIENCE).isEqualTo("paid");
        assertThat(closed).succeedsWithin(Await.PATIENCE);
        successor.dispose();
    }

    private Disposable campaign() {
        // snippet: leader
        Disposable candidacy = locks.whileLeader("outbox", term -> relayMessages(term)).subscribe();
        // end
        return candidacy;
    }

    private void awaitWaiter() {
        Await.until("a caller waits", () -> !locks.inUse().waiting().isEmpty());
    }

    /** Pauses between reading and writing, so it loses updates without a lock. */
    private Mono<Void> add(String account, long amount) {
        return Mono.fromSupplier(() -> balances.get(account))
                .delayElement(Duration.ofMillis(1))
                .doOnNext(balance -> balances.put(account, balance + amount))
                .then();
    }

    private Mono<String> fetch() {
        return Mono.fromRunnable(started::incrementAndGet).then(finish.asMono()).thenReturn("fetched");
    }

    private Mono<String> update() {
        return Mono.just("updated");
    }

    private Flux<String> relayMessages(RedisLock term) {
        return Mono.fromRunnable(() -> terms.add(term)).thenMany(Flux.never());
    }
}
