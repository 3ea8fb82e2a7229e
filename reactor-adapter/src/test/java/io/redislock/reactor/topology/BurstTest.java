package io.redislock.reactor.topology;

import io.lettuce.core.RedisClient;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** Far more calls at once than Lettuce's request queue has room for. */
class BurstTest {

    private static final int CALLS = 600;
    private static final LockOptions PATIENT =
            LockOptions.defaults().commandTimeout(Duration.ofSeconds(2)).waitAtMost(Await.PATIENCE);

    @RegisterExtension
    final Deployment deployment = new Deployment();
    private final ClusterClientOptions.Builder options = ClusterClientOptions.builder().requestQueueSize(40);
    private final AtomicBoolean stalled = new AtomicBoolean();
    private volatile boolean over;
    private final Mono<Void> slowOffTheLoop = Mono.fromRunnable(() -> {
        if (!Thread.currentThread().getName().startsWith("lettuce") && !over) {
            stalled.set(true);
            while (!over) {
                // Computes, as far as the library can tell.
            }
        }
    });

    @ParameterizedTest
    @ValueSource(strings = {"standalone", "cluster", "redlock"})
    void nothingIsRejected(String topology) {
        ReactiveRedisLocks locks = deployment.locks(switch (topology) {
            case "cluster" -> ReactiveRedisLocks.builder(cluster());
            case "redlock" -> ReactiveRedisLocks.builder(Stream.generate(this::standalone).limit(3).toList());
            default -> ReactiveRedisLocks.builder(standalone());
        });

        List<RedisLock> held = atOnce(i -> locks.acquireOrFail("k" + i));

        assertThat(atOnce(i -> held.get(i).extend(Await.PATIENCE))).hasSize(CALLS).containsOnly(true);
        assertThat(atOnce(i -> held.get(i).release())).hasSize(CALLS).containsOnly(true);
    }

    @ParameterizedTest
    @ValueSource(strings = {"reconnected", "replaced", "not replayed"})
    void commandsThatWereHeldBackOutliveTheirConnection(String fate) {
        if (fate.equals("not replayed")) {
            options.replayFilter(command -> true);
        }
        FaultProxy proxy = deployment.own(FaultProxy.to(deployment.own(EmbeddedRedis.start())));
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client(proxy.uri())));
        List<RedisLock> held = atOnce(i -> locks.acquireOrFail("k" + i));

        if (fate.equals("replaced")) {
            proxy.silence();
        } else {
            proxy.cutOnNextReply(1);
        }
        List<Boolean> extended = atOnce(i -> held.get(i).extend(Await.PATIENCE)
                .retry(fate.equals("not replayed") ? 1 : 0));

        assertThat(extended).hasSize(CALLS).containsOnly(true);
    }

    @Test
    void slowSubscribersOfALongBurstDelayNeitherRepliesNorTimers() {
        ReactiveRedisLocks locks = deployment.locks(distant());
        Disposable burst = Flux.range(0, Integer.MAX_VALUE)
                .flatMap(i -> locks.withLock("k" + i, PATIENT, Mono::just).then(slowOffTheLoop), 3 * CALLS)
                .subscribe();
        try {
            Await.until("results leave the event loop", stalled::get);

            assertThat(locks.withLock("bystander", PATIENT.autoRenew(Duration.ofMillis(100)), lock -> Mono.never())
                    .toFuture()).failsWithin(Await.PATIENCE).withThrowableThat()
                    .withCauseInstanceOf(LockLostException.class);
        } finally {
            burst.dispose();
            over = true;
        }
    }

    /** A new call arrives whenever one gets its lock, so only the results can fill the limit. */
    @Test
    void resultsThatWaitForSlowSubscribersCountAsPending() {
        ReactiveRedisLocks locks = deployment.locks(distant().maxPending(3 * CALLS + 100));
        CompletableFuture<Throwable> refusal = new CompletableFuture<>();
        Disposable burst = Flux.range(0, Integer.MAX_VALUE)
                .flatMap(i -> Mono.create(arrival -> locks.withLock("k" + i, PATIENT, lock -> {
                    arrival.success();
                    return Mono.empty();
                }).then(slowOffTheLoop).subscribe(null, refusal::complete)), 3 * CALLS)
                .subscribe();
        try {
            assertThat(refusal).succeedsWithin(Await.PATIENCE).asString().contains("too many calls are pending");
        } finally {
            burst.dispose();
            over = true;
        }

        Await.until("there is room again", () -> locks.withLock("later", Mono::just).hasElement()
                .onErrorReturn(false).block(Await.PATIENCE));
    }

    private ReactiveRedisLocks.Builder distant() {
        FaultProxy proxy = deployment.own(FaultProxy.to(deployment.own(EmbeddedRedis.start())));
        proxy.delayReplies(Duration.ofMillis(10));
        return ReactiveRedisLocks.builder(client(proxy.uri()));
    }

    private static <T> List<T> atOnce(Function<Integer, Mono<T>> call) {
        return Flux.range(0, CALLS).flatMap(call, CALLS).collectList().block(Await.PATIENCE);
    }

    private RedisClient standalone() {
        return client(deployment.own(EmbeddedRedis.start()).uri());
    }

    private RedisClient client(String uri) {
        RedisClient client = deployment.own(RedisClient.create(uri));
        client.setOptions(options.build());
        return client;
    }

    private RedisClusterClient cluster() {
        String seed = deployment.own(RedisCluster.start(1, 0)).uris().get(0);
        RedisClusterClient client = deployment.own(RedisClusterClient.create(seed));
        client.setOptions(options.build());
        return client;
    }
}
