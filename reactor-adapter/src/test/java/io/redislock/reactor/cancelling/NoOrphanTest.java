package io.redislock.reactor.cancelling;

import io.lettuce.core.AbstractRedisClient;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.StatefulRedisConnection;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.CancelRounds;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisServer;
import io.redislock.testsupport.Rounds;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntFunction;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.reactivestreams.Publisher;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/**
 * Whatever ends a call at whatever moment, no key is left soon after, although it would live for ten minutes. Every
 * round has a key of its own, and every fourth fights for one of a few, so that retries and delays are met too. On
 * these it is also seen that no two are held at once.
 */
@Tag("slow")
class NoOrphanTest {

    private static final int ROUNDS = Rounds.of(20_000);
    private static final int HOT_KEYS = 4;
    private static final LockOptions OPTIONS = LocksFixture.PATIENT.retry(5, Duration.ofMillis(1));

    /** How the scope is written. */
    enum Scope { WITH_LOCK, USING_WHEN }

    /** What ends it. */
    enum End { CANCEL, TIMEOUT }

    /** What else goes on. */
    enum Weather { CALM, LOST_REPLIES, SCRIPT_FLUSH }

    private final Map<String, RedisLock> lastInside = new ConcurrentHashMap<>();
    private final AtomicInteger overlaps = new AtomicInteger();
    private final AtomicInteger worked = new AtomicInteger();
    private final RedisClient direct = RedisClient.create();
    private List<FaultProxy> proxies;
    private List<StatefulRedisConnection<String, String>> servers;
    private AbstractRedisClient client;
    private ReactiveRedisLocks locks;

    @BeforeEach
    void connect() {
        List<? extends RedisServer> behind = servers();
        proxies = behind.stream().map(FaultProxy::to).toList();
        servers = behind.stream().map(server -> direct.connect(RedisURI.create(server.uri()))).toList();
        servers.forEach(server -> server.sync().flushall());
        client = client(proxies);
        locks = locks(client);
    }

    @AfterEach
    void disconnect() {
        locks.close().block(Await.PATIENCE);
        client.shutdown();
        direct.shutdown();
        proxies.forEach(FaultProxy::close);
    }

    /** Those that have the keys. */
    List<? extends RedisServer> servers() {
        return List.of(RedisServer.shared());
    }

    /** A client that reaches the servers only through their proxies. */
    AbstractRedisClient client(List<FaultProxy> proxies) {
        return RedisClient.create(proxies.get(0).uri());
    }

    ReactiveRedisLocks locks(AbstractRedisClient client) {
        return ReactiveRedisLocks.create((RedisClient) client);
    }

    private long keys() {
        return servers.stream().mapToLong(server -> server.sync().dbsize()).sum();
    }

    static Stream<Arguments> storms() {
        return Stream.of(Scope.values()).flatMap(scope -> Stream.of(End.values()).flatMap(end ->
                Stream.of(Weather.values()).map(weather -> Arguments.of(scope, end, weather))));
    }

    @ParameterizedTest(name = "{0}, {1}, {2}")
    @MethodSource("storms")
    void noKeyIsLeft(Scope scope, End end, Weather weather) throws InterruptedException {
        long start = System.nanoTime();
        IntFunction<Publisher<?>> call = round -> scoped(scope, round % 4 == 0 ? "hot:" + round / 4 % HOT_KEYS
                : "own:" + round);
        CancelRounds rounds = new CancelRounds(ROUNDS, worked::get);
        Disposable storm = storm(weather).subscribe();
        try {
            if (end == End.CANCEL) {
                rounds.cancelling(call);
            } else {
                rounds.timingOut(call);
            }
        } finally {
            storm.dispose();
            proxies.forEach(FaultProxy::reset);
            proxies.forEach(FaultProxy::cut);
        }

        // From the moment at which Redis is reached again.
        locks.query("none").retry().block(Await.PATIENCE);
        Await.within(Await.PATIENCE, () -> keys() == 0);
        long left = keys();
        System.out.printf("%s %s %s: %d rounds, %d worked, %d overlaps, %d orphans, %d connections, %d ms%n", scope,
                end, weather, ROUNDS, worked.get(), overlaps.get(), left,
                proxies.stream().mapToLong(FaultProxy::accepted).sum(),
                (System.nanoTime() - start) / 1_000_000);
        assertThat(left).as("keys left, such as %s", servers.stream().map(server -> server.sync().randomkey()).toList())
                .isZero();
        assertThat(overlaps).hasValue(0);
        assertThat(worked).hasPositiveValue();
    }

    private Publisher<?> scoped(Scope scope, String key) {
        return scope == Scope.WITH_LOCK
                ? locks.withLock(key, OPTIONS, this::work)
                : Flux.usingWhen(locks.acquire(key, OPTIONS), this::work, RedisLock::release);
    }

    private Mono<Integer> work(RedisLock lock) {
        return Mono.fromSupplier(() -> {
                    RedisLock other = lastInside.put(lock.key(), lock);
                    // Twice, around ours: so at the moment between, both were held.
                    if (other != null && other.isAcquired() && lock.isAcquired() && other.isAcquired()) {
                        overlaps.incrementAndGet();
                    }
                    return worked.incrementAndGet();
                })
                .flatMap(count -> count % 2 == 0 ? Mono.just(count)
                        : Mono.delay(Duration.ofNanos(200_000)).thenReturn(count));
    }

    @SuppressWarnings("deprecation") // reactive(): its successor came only with Lettuce 7.8
    private Flux<?> storm(Weather weather) {
        return switch (weather) {
            case CALM -> Flux.never();
            case SCRIPT_FLUSH -> Flux.fromIterable(servers).flatMap(server -> server.reactive().scriptFlush())
                    .then(Mono.delay(Duration.ofMillis(2)))
                    .repeat();
            case LOST_REPLIES -> locks.query("none").onErrorComplete()
                    .then(Mono.delay(Duration.ofMillis(250)))
                    .doOnNext(connected -> proxies.forEach(NoOrphanTest::loseSomething))
                    .repeat();
        };
    }

    private static void loseSomething(FaultProxy proxy) {
        ThreadLocalRandom random = ThreadLocalRandom.current();
        proxy.delayRequests(Duration.ofMillis(random.nextInt(2)));
        proxy.delayReplies(Duration.ofMillis(random.nextInt(2)));
        if (random.nextInt(4) == 0) {
            proxy.cut();
        } else {
            proxy.cutOnNextReply(1);
        }
    }
}
