package io.redislock.reactor.connecting;

import io.lettuce.core.RedisClient;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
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

    @ParameterizedTest
    @ValueSource(strings = {"standalone", "cluster", "redlock"})
    @Tag("slow")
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
    @Tag("slow")
    void commandsThatWereHeldBackOutliveTheirConnection(String fate) {
        if (fate.equals("not replayed")) {
            options.replayFilter(command -> true);
        }
        FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(deployment.closeAfterTest(EmbeddedRedis.start())));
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
    @Tag("slow")
    @Tag("versions")
    void resultsLeaveTheEventLoopAndCountAsPendingUntilTheyGetAThread() {
        options.requestQueueSize(Integer.MAX_VALUE);
        ReactiveRedisLocks locks = deployment.locks(distant().maxPending(10));
        List<RedisLock> held = Flux.range(0, CALLS).flatMap(i -> locks.acquireOrFail("k" + i), 5).collectList()
                .block(Await.PATIENCE);
        Object gate = new Object();
        AtomicInteger delivered = new AtomicInteger();

        synchronized (gate) {
            held.forEach(lock -> lock.release().subscribe(released -> {
                if (Thread.currentThread().getName().startsWith("lettuce")) {
                    compute(Duration.ofMillis(30));
                    delivered.incrementAndGet();
                } else {
                    synchronized (gate) {
                        delivered.incrementAndGet();
                    }
                }
            }));

            Await.until("a new call is refused", () -> {
                CompletableFuture<RedisLock> call = locks.acquire("new", PATIENT.noWait()).toFuture();
                call.cancel(false); // so that these calls do not fill the limit themselves
                return call.handle((lock, failure) -> String.valueOf(failure)).join().contains("too many calls");
            });
        }

        Await.until("all results are delivered", () -> delivered.get() == CALLS);
        assertThat(locks.withLock("later", Mono::just).hasElement().block(Await.PATIENCE)).isTrue();
    }

    private static void compute(Duration duration) {
        long start = System.nanoTime();
        while (System.nanoTime() - start < duration.toNanos()) {
            // BlockHound would report any kind of waiting.
        }
    }

    private ReactiveRedisLocks.Builder distant() {
        FaultProxy proxy = deployment.closeAfterTest(FaultProxy.to(deployment.closeAfterTest(EmbeddedRedis.start())));
        proxy.delayReplies(Duration.ofMillis(10));
        return ReactiveRedisLocks.builder(client(proxy.uri()));
    }

    private static <T> List<T> atOnce(Function<Integer, Mono<T>> call) {
        return Flux.range(0, CALLS).flatMap(call, CALLS).collectList().block(Await.PATIENCE);
    }

    private RedisClient standalone() {
        return client(deployment.closeAfterTest(EmbeddedRedis.start()).uri());
    }

    private RedisClient client(String uri) {
        RedisClient client = deployment.closeAfterTest(RedisClient.create(uri));
        client.setOptions(options.build());
        return client;
    }

    private RedisClusterClient cluster() {
        String seed = deployment.closeAfterTest(RedisCluster.start(1, 0)).uris().get(0);
        RedisClusterClient client = deployment.closeAfterTest(RedisClusterClient.create(seed));
        client.setOptions(options.build());
        return client;
    }
}
