package io.redislock.reactor.topology.failover;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisURI;
import io.lettuce.core.protocol.CommandType;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisNode;
import io.redislock.testsupport.RedisServer;
import io.redislock.testsupport.ReplicatedRedis;
import io.redislock.testsupport.Sentinels;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Mono;
import reactor.util.retry.Retry;

/** A replica that lacks the lock is promoted, as a lagging one does. The holder stops before the next one begins. */
@Tag("thorough")
class LostLockFailoversTest {

    private static final String KEY = "key";

    @RegisterExtension
    final Deployment deployment = new Deployment();

    @RepeatedTest(10)
    void sentinel() {
        ReplicatedRedis redis = deployment.closeAfterTest(ReplicatedRedis.start(1));
        Sentinels sentinels = deployment.closeAfterTest(Sentinels.watch(redis));
        RedisNode old = redis.primary();
        RedisURI uri = RedisURI.create(sentinels.uri());

        assertNoOverlap(deployment.locks(uri), deployment.locks(uri), redis.nodes().get(1), () -> {
            sentinels.alert();
            old.kill();
        });
    }

    @RepeatedTest(10)
    void cluster() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start());
        EmbeddedRedis old = cluster.masterOf(KEY);
        EmbeddedRedis replica = cluster.replicaOf(old);

        assertNoOverlap(deployment.locks(cluster), deployment.locks(cluster), replica, () -> {
            old.kill();
            deployment.runCommand(replica, CommandType.CLUSTER, "FAILOVER TAKEOVER");
        });
    }

    private void assertNoOverlap(ReactiveRedisLocks first, ReactiveRedisLocks second, RedisServer replica,
            Runnable failover) {
        AtomicBoolean working = new AtomicBoolean();
        CompletableFuture<Object> holder = first.withLock(KEY, lock -> Mono.never()
                .doOnSubscribe(begun -> working.set(true)).doOnCancel(() -> working.set(false))).toFuture();
        Await.until("it works", working::get);
        CompletableFuture<Boolean> overlap = second.withLock(KEY, LockOptions.defaults().waitAtMost(PATIENCE),
                lock -> Mono.fromSupplier(working::get))
                .retryWhen(Retry.fixedDelay(1000, Duration.ofMillis(20))).toFuture();
        var lagging = deployment.adminConnection(replica);
        Await.until("the lock is replicated", () -> lagging.dbsize() > 0);
        lagging.configSet("replica-read-only", "no");
        lagging.flushall();

        failover.run();

        assertThat(overlap).succeedsWithin(PATIENCE).isEqualTo(false);
        assertThat(holder).failsWithin(PATIENCE).withThrowableThat().withCauseInstanceOf(LockLostException.class);
    }
}
