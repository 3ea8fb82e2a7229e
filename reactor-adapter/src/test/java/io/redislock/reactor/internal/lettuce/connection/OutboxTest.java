package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.codec.StringCodec;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.OwnerTokens;
import io.redislock.reactor.internal.lettuce.LettuceLockStore;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisServer;
import io.redislock.testsupport.Rounds;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

import static org.assertj.core.api.Assertions.assertThat;

/** Commands are sent together where there are many, and none is left behind. Writes are counted by the server. */
@Tag("slow")
@Tag("versions")
class OutboxTest {

    private static final Duration LIFE = Duration.ofMinutes(1);
    private static final LockKey KEY = LockKey.of("", "outbox");
    private static final Duration TIMEOUT = Await.PATIENCE;
    private static final AtomicInteger KEYS = new AtomicInteger();

    private final OwnerTokens tokens = new OwnerTokens(new SecureRandom());
    private final RedisServer server = RedisServer.start();
    private final RedisClient client = RedisClient.create(server.uri());
    private final StatefulRedisConnection<String, String> observer = client.connect();
    private final List<Runnable> closing = new ArrayList<>();
    private LettuceLockStore store = connect(client);

    @AfterEach
    void close() {
        store.close().block(Await.PATIENCE);
        closing.forEach(Runnable::run);
        client.shutdown();
        server.close();
    }

    @Test
    void loneCommandOfAnotherThreadIsSentAtOnce() {
        for (int i = 0; i < Rounds.of(10_000); i++) {
            assertThat(acquire().block(Await.PATIENCE)).isTrue();
        }
    }

    @Test
    void everyCommandOfABurstThatStopsIsSent() throws Exception {
        for (int burst = 1; burst <= Rounds.of(1_000); burst++) {
            int size = burst;
            CountDownLatch answered = new CountDownLatch(2 * size);
            for (int thread = 0; thread < 2; thread++) {
                Schedulers.parallel().schedule(() -> {
                    for (int i = 0; i < size; i++) {
                        acquire().subscribe(acquired -> answered.countDown());
                    }
                });
            }

            assertThat(answered.await(Await.PATIENCE.toSeconds(), TimeUnit.SECONDS)).as("burst of 2 times " + size)
                    .isTrue();
        }
    }

    @Test
    void manyInFlightTravelTogether() {
        cycles(512, 5_000);
        long before = reads();

        cycles(512, 10_000);

        // Two commands each. The first and the last ones are few in flight, and travel alone.
        assertThat(reads() - before).isLessThan(20_000 / 16);
    }

    @Test
    void whatIsSentTogetherIsReadTogether() {
        cycles(1, 1); // so that the server knows the scripts
        LockKey key = freshKey();
        OwnerToken token = tokens.next();
        store.acquire(key, token, LIFE, null, TIMEOUT).block(Await.PATIENCE);
        for (int i = 0; i < 50; i++) {
            OwnerToken next = tokens.next();
            String last = token.value();
            long before = reads();

            // On the event loop, as the release of work that Redis has answered.
            Boolean handedOn = store.query(key, TIMEOUT).flatMap(value -> {
                List<Mono<Boolean>> answers = together(store.release(key, last, TIMEOUT).map(answer -> true),
                        store.acquire(key, next, LIFE, null, TIMEOUT).map(answer -> answer.reply().acquired()));
                return Flux.concat(answers).all(done -> done);
            }).block(Await.PATIENCE);

            assertThat(handedOn).isTrue();
            // The query, the two together, and the question for the count.
            assertThat(reads() - before).isEqualTo(3);
            token = next;
        }
    }

    /** Only a command that has not been written can be withdrawn. */
    @Test
    void queryOnTheEventLoopWaitsForTheEndOfTheTurn() {
        int rounds = 50;
        for (int i = 0; i < rounds; i++) {
            Mono<?> onTheLoop = Mono.defer(() -> {
                store.query(KEY, TIMEOUT).subscribe().dispose();
                return store.query(KEY, TIMEOUT);
            });
            assertThat(store.query(KEY, TIMEOUT).then(onTheLoop).block(Await.PATIENCE)).isNotNull();
        }

        assertThat(observer.sync().info("commandstats")).contains("cmdstat_get:calls=" + 2 * rounds + ",");
    }

    @Test
    void whoIsAboutToSendSeveralHoldsNobodyElseUp() throws Exception {
        cycles(1, 1);
        CountDownLatch inside = new CountDownLatch(1);
        CountDownLatch goOn = new CountDownLatch(1);
        Schedulers.boundedElastic().schedule(() -> store.together(KEY, () -> {
            inside.countDown();
            try {
                goOn.await(30, TimeUnit.SECONDS);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }));
        inside.await();

        assertThat(acquire().block(Await.PATIENCE)).isTrue();
        goOn.countDown();
    }

    @Test
    void nothingIsLeftBehindWhenTheConnectionIsReMade() {
        FaultProxy proxy = FaultProxy.to(server);
        RedisClient faulty = RedisClient.create(proxy.uri());
        LettuceLockStore broken = connect(faulty);
        closing.add(() -> {
            broken.close().block(Await.PATIENCE);
            faulty.shutdown();
            proxy.close();
        });
        Disposable cutting = Flux.interval(Duration.ofMillis(50)).take(10).subscribe(tick -> proxy.cut());

        int calls = 10_000;
        Long ended = Flux.range(0, calls)
                .flatMap(i -> broken.acquire(freshKey(), tokens.next(), LIFE, null, TIMEOUT)
                        .map(answer -> answer.reply().acquired())
                        .onErrorReturn(StoreFailure.class, false), 64)
                .count()
                .block(Await.PATIENCE);

        assertThat(ended).isEqualTo(calls);
        cutting.dispose();
    }

    @Test
    void cancelledBeforeItIsWrittenIsNeverSentAndHoldsNothingUp() {
        List<LockKey> cancelled = new ArrayList<>();
        for (int round = 0; round < Rounds.of(1_000); round++) {
            // On the event loop, where what is added last is not written before the turn ends.
            Long answered = store.query(freshKey(), TIMEOUT).then(Mono.defer(() -> {
                List<Mono<Boolean>> others = new ArrayList<>();
                for (int i = 0; i < 40; i++) {
                    LockKey key = freshKey();
                    Mono<Boolean> one = store.acquire(key, tokens.next(), LIFE, null, TIMEOUT)
                            .map(answer -> answer.reply().acquired());
                    others.add(subscribed(one));
                }
                LockKey key = freshKey();
                cancelled.add(key);
                store.acquire(key, tokens.next(), LIFE, null, TIMEOUT).subscribe().dispose();
                return Flux.merge(others).count();
            })).block(Await.PATIENCE);

            assertThat(answered).isEqualTo(40);
        }

        assertThat(cancelled.stream().filter(key -> observer.sync().exists(key.onTheWire()) == 1).count())
                .as("most of them were not written yet").isLessThan(cancelled.size() / 2);
    }

    @Test
    void commandsWaitForRoomInABoundedQueue() {
        RedisClient bounded = RedisClient.create(server.uri());
        bounded.setOptions(ClientOptions.builder().requestQueueSize(20).build());
        LettuceLockStore small = connect(bounded);
        closing.add(() -> {
            small.close().block(Await.PATIENCE);
            bounded.shutdown();
        });

        Long acquired = Flux.range(0, 200)
                .flatMap(i -> small.acquire(freshKey(), tokens.next(), LIFE, null, TIMEOUT)
                        .onErrorResume(StoreFailure.class, refused -> Mono.empty()), 200)
                .count()
                .block(Await.PATIENCE);

        assertThat(acquired).isEqualTo(200);
        assertThat(small.acquire(freshKey(), tokens.next(), LIFE, null, TIMEOUT).block(Await.PATIENCE).reply()
                .acquired()).isTrue();
    }

    @Test
    void callsAfterTheClientWasShutDownFail() {
        RedisClient other = RedisClient.create(server.uri());
        LettuceLockStore orphaned = connect(other);
        orphaned.query(freshKey(), TIMEOUT).block(Await.PATIENCE);
        other.shutdown(Duration.ZERO, Duration.ofSeconds(5));

        Long failed = Flux.range(0, 100)
                .flatMap(i -> orphaned.acquire(freshKey(), tokens.next(), LIFE, null, Duration.ofMillis(500))
                        .map(answer -> 0)
                        .onErrorReturn(StoreFailure.class, 1), 100)
                .filter(one -> one == 1)
                .count()
                .block(Await.PATIENCE);

        assertThat(failed).isEqualTo(100);
    }

    private static LettuceLockStore connect(RedisClient client) {
        return new LettuceLockStore(TestConnections.toPrimary(client.connect(StringCodec.UTF8), Mono.never()));
    }

    private Mono<Boolean> acquire() {
        return store.acquire(freshKey(), tokens.next(), LIFE, null, TIMEOUT).map(answer -> answer.reply().acquired());
    }

    private void cycles(int inFlight, int count) {
        Flux.range(0, count)
                .flatMap(i -> {
                    LockKey key = LockKey.of("", "cycle:" + i % inFlight);
                    OwnerToken token = tokens.next();
                    return store.acquire(key, token, LIFE, null, TIMEOUT)
                            .then(Mono.defer(() -> store.release(key, token.value(), TIMEOUT)));
                }, inFlight)
                .blockLast(Await.PATIENCE);
    }

    private List<Mono<Boolean>> together(Mono<Boolean> first, Mono<Boolean> second) {
        List<Mono<Boolean>> answers = new ArrayList<>();
        store.together(KEY, () -> {
            answers.add(subscribed(first));
            answers.add(subscribed(second));
        });
        return answers;
    }

    /** Sent now, its answer for later. */
    private static <T> Mono<T> subscribed(Mono<T> call) {
        return Mono.fromFuture(call.toFuture());
    }

    private long reads() {
        return observer.sync().info("stats").lines()
                .filter(line -> line.startsWith("total_reads_processed:"))
                .mapToLong(line -> Long.parseLong(line.substring(line.indexOf(':') + 1)))
                .findFirst().orElseThrow();
    }

    private static LockKey freshKey() {
        return LockKey.of("", "outbox:" + KEYS.incrementAndGet());
    }
}
