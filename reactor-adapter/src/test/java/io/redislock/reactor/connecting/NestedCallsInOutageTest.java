package io.redislock.reactor.connecting;

import static io.redislock.RedisLockException.unavailable;
import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.EventLog;
import io.redislock.reactor.support.FaultyLockStore.Fault;
import io.redislock.reactor.support.VirtualLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** A call under another lock rides out a short outage. */
class NestedCallsInOutageTest {

    private static final Duration SECOND = Duration.ofSeconds(1);

    @Test
    @Tag("slow")
    void batchSurvivesARestartOfRedis() throws InterruptedException {
        try (EmbeddedRedis redis = EmbeddedRedis.start("appendonly yes", "appendfsync always");
                RedisClient client = RedisClient.create(redis.uri())) {
            ReactiveRedisLocks locks = ReactiveRedisLocks.create(client);
            AtomicInteger done = new AtomicInteger();
            CompletableFuture<Long> billed = locks.withLock("job", job -> Flux.range(0, 600)
                    .flatMap(id -> locks.withLock("customer:" + id, lock -> Mono.delay(Duration.ofMillis(10)))
                            .doOnNext(any -> done.incrementAndGet()).onErrorComplete(unavailable()), 8)
                    .count()).toFuture();
            Await.until("the batch is under way", () -> done.get() > 50);

            redis.kill();
            Thread.sleep(3000);
            redis.restart();

            assertThat(billed).succeedsWithin(Await.PATIENCE).isEqualTo(600L);
            locks.close().block(Await.PATIENCE);
        }
    }

    @Nested
    class OnVirtualTime {

        private final EventLog events = new EventLog();
        private final VirtualLocks virtual = new VirtualLocks(events);
        private final ReactiveRedisLocks locks = virtual.locks;
        private final Mono<String> item = locks.withLock("item", lock -> Mono.just("done"))
                .onErrorReturn(unavailable(), "fallback");

        @AfterEach
        void close() {
            virtual.close();
        }

        @Test
        void callThatHasWaitedHasOneOutcome() {
            CompletableFuture<String> result = duringOutage(locks.defaults(), item);
            virtual.pass(SECOND.multipliedBy(3));
            virtual.store.unreachable(false);
            virtual.pass(SECOND);

            assertThat(result).isCompletedWithValue("done");
            assertThat(events.names()).containsExactly("acquired", "acquired", "released", "released");
        }

        @Test
        void callForSeveralKeysWaitsToo() {
            CompletableFuture<String> result = duringOutage(locks.defaults(),
                    locks.withLocks(List.of("a", "b"), all -> Mono.just("done")));
            virtual.pass(SECOND.multipliedBy(3));
            virtual.store.unreachable(false);
            virtual.pass(SECOND);

            assertThat(result).isCompletedWithValue("done");
        }

        @Test
        void callWhoseAttemptGotNoReplyTriesAgain() {
            CompletableFuture<String> result = locks.withLock("job", job -> {
                virtual.store.faults(Fault.REPLY_LOST);
                return item;
            }).toFuture();
            virtual.pass(SECOND.multipliedBy(10));

            assertThat(result).isCompletedWithValue("done");
        }

        @Test
        void waitCountsFromTheStartOfTheOutage() {
            AtomicInteger handled = new AtomicInteger();
            duringOutage(locks.defaults(), item.doOnNext(any -> handled.incrementAndGet()).repeat(19).last());

            virtual.pass(SECOND.multipliedBy(9));
            assertThat(handled).hasValue(0);
            virtual.pass(SECOND);

            assertThat(handled).hasValue(20);
            assertThat(events.names()).filteredOn("unavailable"::equals).hasSize(20);
        }

        @Test
        void laterOutageIsWaitedForAgain() {
            for (int outage = 0; outage < 3; outage++) {
                CompletableFuture<String> result = duringOutage(locks.defaults(), item);
                virtual.pass(SECOND.multipliedBy(8));
                virtual.store.unreachable(false);
                virtual.pass(SECOND);

                assertThat(result).isCompletedWithValue("done");
            }
        }

        @Test
        void outerWorkKeepsHalfOfItsLease() {
            CompletableFuture<String> refunded = new CompletableFuture<>();
            duringOutage(locks.defaults().expiry(SECOND.multipliedBy(6)), item.doOnNext(refunded::complete));

            virtual.pass(SECOND.multipliedBy(3));

            assertThat(refunded).isCompletedWithValue("fallback");
        }

        @Test
        void shutdownEndsTheWait() {
            ReactiveRedisLocks draining = virtual.configured(builder -> builder.drainTimeout(SECOND.multipliedBy(20)));
            CompletableFuture<String> ended = new CompletableFuture<>();
            draining.withLock("job", job -> {
                virtual.store.unreachable(true);
                return draining.withLock("item", lock -> Mono.just("done")).onErrorReturn(unavailable(), "fallback")
                        .doOnNext(ended::complete);
            }).toFuture();
            virtual.pass(SECOND);
            assertThat(ended).isNotDone();

            draining.close().subscribe();
            virtual.pass(SECOND.dividedBy(5));

            assertThat(ended).isCompletedWithValue("fallback");
        }

        @Test
        void cancelledCallIsAbandonedAndAcquiresNothing() {
            duringOutage(locks.defaults(), item.timeout(SECOND, Mono.just("late")));
            virtual.pass(SECOND.multipliedBy(2));
            virtual.store.unreachable(false);
            virtual.pass(SECOND);

            assertThat(events.names()).containsOnlyOnce("acquired", "abandoned").doesNotContain("unavailable");
        }

        @Test
        void otherCallsFailAtOnce() {
            CompletableFuture<String> noWait = new CompletableFuture<>();
            CompletableFuture<String> ofLeader = new CompletableFuture<>();
            locks.whileLeader("leader", term -> Mono.delay(SECOND).then(item).doOnNext(ofLeader::complete))
                    .subscribe();
            duringOutage(locks.defaults(), locks.withLock("item", locks.defaults().noWait(), lock -> Mono.just("done"))
                    .onErrorReturn(unavailable(), "fallback").doOnNext(noWait::complete));

            assertThat(noWait).isCompletedWithValue("fallback");
            assertThat(item.toFuture()).isCompletedWithValue("fallback");
            virtual.pass(SECOND);
            assertThat(ofLeader).isCompletedWithValue("fallback");
        }

        private <T> CompletableFuture<T> duringOutage(LockOptions outer, Mono<T> work) {
            return locks.withLock("job", outer, job -> {
                virtual.store.unreachable(true);
                return work;
            }).toFuture();
        }
    }
}
