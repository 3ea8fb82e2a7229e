package io.redislock.reactor.topology.failover;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.NettyCustomizer;
import io.lettuce.core.tracing.MicrometerTracing;
import io.micrometer.observation.ObservationRegistry;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOutboundHandlerAdapter;
import io.netty.channel.ChannelPromise;
import io.redislock.LockLoss;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** What an operator sees of the polls of the Sentinels while the primary is healthy. */
class SentinelPollsTest {

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final EmbeddedRedis primary = deployment.closeAfterTest(EmbeddedRedis.start());
    private final AtomicInteger polls = new AtomicInteger();

    @Test
    @Tag("slow")
    @Tag("versions")
    void pollsHaveNoSpans() {
        AtomicInteger spans = new AtomicInteger();
        ObservationRegistry registry = ObservationRegistry.create();
        registry.observationConfig().observationHandler(context -> spans.incrementAndGet() > 0);
        ClientResources traced =
                deployment.resources(ClientResources.builder().tracing(new MicrometerTracing(registry, "redis")));
        RedisClient client = deployment.closeAfterTest(RedisClient.create(traced, uri(counted(sentinel(primary, 1)))));
        ReactiveRedisLocks locks = deployment.locks(ReactiveRedisLocks.builder(client));
        locks.query("key").block(Await.PATIENCE);
        awaitPolls(1);
        assertThat(spans.getAndSet(0)).as("the spans of other commands").isPositive();

        awaitPolls(2);

        assertThat(spans).hasValue(0);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void pollsUseTheSentinelsPasswordAndTheClientsNameButNoDatabase() {
        EmbeddedRedis sentinel = deployment.closeAfterTest(EmbeddedRedis.start("requirepass watch",
                "sentinel monitor main " + primary.host() + " " + primary.port() + " 2"));
        RedisURI address = RedisURI.Builder.redis(sentinel.host(), sentinel.port()).withPassword("watch".toCharArray())
                .withDatabase(3).build();
        var admin = deployment.closeAfterTest(RedisClient.create()).connectSentinel(address).sync();

        deployment.locks(RedisURI.builder().withSentinelMasterId("main").withSentinel(address).withDatabase(3)
                .withClientName("shop").build());

        Await.until("a named connection lasts", () -> admin.clientList().matches("(?s).*name=shop age=[1-9].*"));
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void closingWaitsForTheConnectionsSoThatTheClientDoesNotCloseThemAgain() {
        FaultProxy sentinel = counted(sentinel(primary, 1));
        CompletableFuture<Void> socketMayClose = new CompletableFuture<>();
        AtomicBoolean closing = new AtomicBoolean();
        NettyCustomizer slowClose = new NettyCustomizer() {

            @Override
            public void afterChannelInitialized(Channel channel) {
                channel.pipeline().addFirst(new ChannelOutboundHandlerAdapter() {

                    @Override
                    public void close(ChannelHandlerContext context, ChannelPromise promise) {
                        if (closing.get() && String.valueOf(channel.remoteAddress()).endsWith(":" + sentinel.port())) {
                            socketMayClose.thenRun(() -> context.close(promise));
                        } else {
                            context.close(promise);
                        }
                    }
                });
            }
        };
        ClientResources resources = deployment.resources(ClientResources.builder().nettyCustomizer(slowClose));
        ReactiveRedisLocks locks = deployment.locks(
                ReactiveRedisLocks.builder(deployment.closeAfterTest(RedisClient.create(resources, uri(sentinel)))));
        deployment.closeAfterTest(() -> socketMayClose.complete(null));
        awaitPolls(1);
        closing.set(true);

        long before = System.nanoTime();
        locks.close().block(Await.PATIENCE);

        assertThat(Duration.ofNanos(System.nanoTime() - before)).as("the limit for one that never closes")
                .isGreaterThanOrEqualTo(Duration.ofMillis(500));
    }

    @Test
    @Tag("slow")
    void aDeadAndAFrozenSentinelGetOneWarningEachAndAreHeardWhenTheyReturn() {
        EmbeddedRedis dying = sentinel(primary, 1);
        FaultProxy dead = counted(dying);
        FaultProxy frozen = counted(sentinel(primary, 1));
        RedisLock held = deployment.locks(uri(dead, frozen, counted(sentinel(primary, 1))))
                .acquireOrFail("held").block(Await.PATIENCE);
        awaitPolls(6);
        try (LoggedLines log = new LoggedLines()) {
            long before = frozen.accepted();

            dying.kill();
            frozen.blackhole(true);
            Await.until("a poll and a handshake have timed out", () -> frozen.accepted() >= before + 2);

            assertThat(log.with("ERROR")).isEmpty();
            assertThat(log.with("WARN")).satisfiesExactlyInAnyOrder(
                    line -> assertThat(line).contains(dead.port() + " cannot be polled"),
                    line -> assertThat(line).contains(frozen.port() + " cannot be polled"));

            dead.leadTo(sentinel(deployment.closeAfterTest(EmbeddedRedis.start()), 2));

            assertThat(held.lost().block(Await.PATIENCE)).isEqualTo(LockLoss.DELETED);
            Await.until("its return is logged", () -> log.with(dead.port() + " answers again").size() == 1);
        }
    }

    private void awaitPolls(int count) {
        int before = polls.get();
        Await.until("the Sentinels are polled", () -> polls.get() >= before + count);
    }

    private EmbeddedRedis sentinel(EmbeddedRedis named, int epoch) {
        return deployment.closeAfterTest(EmbeddedRedis.start("sentinel monitor main " + named.host() + " "
                + named.port() + " 2",
                "sentinel config-epoch main " + epoch));
    }

    private FaultProxy counted(EmbeddedRedis sentinel) {
        FaultProxy front = deployment.closeAfterTest(FaultProxy.to(sentinel));
        front.answerWithError("", false,
                command -> command.startsWith("SENTINEL MASTER") && polls.incrementAndGet() < 0);
        return front;
    }

    private static RedisURI uri(FaultProxy... sentinels) {
        RedisURI.Builder uri = RedisURI.builder().withSentinelMasterId("main");
        for (FaultProxy sentinel : sentinels) {
            uri.withSentinel(sentinel.host(), sentinel.port());
        }
        return uri.build();
    }
}
