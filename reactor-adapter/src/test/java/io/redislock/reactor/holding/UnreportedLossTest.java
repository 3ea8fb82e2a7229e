package io.redislock.reactor.holding;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.resource.NettyCustomizer;
import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOutboundHandlerAdapter;
import io.netty.channel.ChannelPromise;
import io.redislock.LockLoss;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static io.redislock.reactor.support.Deployment.assertLockWorks;
import static org.assertj.core.api.Assertions.assertThat;

/** The two losses that Redis does not push to a holder are noticed by its next extension. */
@Tag("slow")
@Tag("versions")
class UnreportedLossTest {

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final EmbeddedRedis server =
            deployment.closeAfterTest(EmbeddedRedis.start("maxmemory-policy volatile-ttl"));

    @Test
    void keyIsEvictedByOurOwnCommands() {
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(server.uri()));
        RedisLock held = locks.acquire("held").block(Await.PATIENCE);
        deployment.adminConnection(server).configSet("maxmemory", "4mb");

        Flux.range(0, 200).concatMap(i -> locks.take("key:" + i, "x".repeat(50_000), Duration.ofHours(1)))
                .blockLast(Await.PATIENCE);

        assertLost(held, LockLoss.DELETED);
    }

    @Test
    void keyIsOverwrittenBetweenSetAndPttl() {
        CompletableFuture<Void> overwritten = new CompletableFuture<>();
        ClientResources resources = deployment.resources(ClientResources.builder()
                .nettyCustomizer(new NettyCustomizer() {
                    @Override
                    public void afterChannelInitialized(Channel channel) {
                        channel.pipeline().addFirst(new DelayedPttl(overwritten));
                    }
                }));
        ReactiveRedisLocks locks = deployment.locks(
                ReactiveRedisLocks.builder(deployment.closeAfterTest(RedisClient.create(resources, server.uri()))));
        assertLockWorks(locks, "the first acquisition is a script");

        CompletableFuture<RedisLock> acquiring = locks.acquire("key").toFuture();
        Await.until("SET has run", () -> deployment.adminConnection(server).exists("key") == 1);
        deployment.adminConnection(server).set("key", "foreign");
        overwritten.complete(null);

        assertLost(Mono.fromFuture(acquiring).block(Await.PATIENCE), LockLoss.TAKEN_OVER);
    }

    private static void assertLost(RedisLock lock, LockLoss reason) {
        assertThat(lock.extend(Duration.ofMinutes(1)).block(Await.PATIENCE)).isFalse();
        assertThat(lock.lost().block(Await.PATIENCE)).isEqualTo(reason);
    }

    private static final class DelayedPttl extends ChannelOutboundHandlerAdapter {

        private final CompletableFuture<Void> until;

        DelayedPttl(CompletableFuture<Void> until) {
            this.until = until;
        }

        @Override
        public void write(ChannelHandlerContext context, Object message, ChannelPromise promise) {
            ByteBuf bytes = (ByteBuf) message;
            int pttl = bytes.toString(StandardCharsets.ISO_8859_1).indexOf("\r\nPTTL\r\n");
            if (pttl < 0) {
                context.write(bytes, promise);
            } else {
                context.write(bytes.readRetainedSlice(pttl));
                until.thenRun(() -> context.writeAndFlush(bytes, promise));
            }
        }
    }
}
