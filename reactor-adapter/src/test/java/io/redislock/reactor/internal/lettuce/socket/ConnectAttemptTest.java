package io.redislock.reactor.internal.lettuce.socket;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.StatefulRedisConnection;
import io.netty.util.concurrent.DefaultEventExecutorGroup;
import io.netty.util.concurrent.EventExecutor;
import io.netty.util.concurrent.EventExecutorGroup;
import io.redislock.reactor.internal.lettuce.loop.EventLoopWatchdog;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
@Tag("versions")
class ConnectAttemptTest {

    @Test
    void anAttemptWithoutAnOutcomeFailsAtItsLimitAndALateConnectionIsClosed() {
        try (EmbeddedRedis redis = EmbeddedRedis.start(); RedisClient client = RedisClient.create(redis.uri())) {
            CompletableFuture<StatefulRedisConnection<String, String>> outcome = new CompletableFuture<>();
            CompletableFuture<Void> asked = new CompletableFuture<>();
            StatefulRedisConnection<String, String> late = client.connect();

            assertThat(ConnectAttempt.connectWithTimeout(Duration.ofSeconds(1), client, () -> {
                asked.complete(null);
                return outcome;
            }).toFuture()).failsWithin(Await.PATIENCE).withThrowableOfType(ExecutionException.class)
                    .withMessageContaining("neither connected nor failed");
            assertThat(asked).isDone();
            outcome.complete(late);

            Await.until("it is closed", () -> Sockets.isConnectionClosed(late));
        }
    }

    @Test
    void anAttemptAddsConnectionsOnlyOnceALoopIsFree() {
        EventExecutorGroup loops = new DefaultEventExecutorGroup(2, Executors.defaultThreadFactory());
        Semaphore handshakes = new Semaphore(0);
        try (RedisClient client = RedisClient.create()) {
            for (EventExecutor loop : loops) {
                loop.execute(handshakes::acquireUninterruptibly);
                EventLoopWatchdog watchdog = new EventLoopWatchdog(loop, () -> false, () -> { });
                watchdog.startWatching();
                Await.until("the loop counts as blocked", watchdog::isBlocked);
            }
            AtomicInteger calls = new AtomicInteger();
            Supplier<CompletableFuture<Object>> hanging = () -> {
                calls.incrementAndGet();
                return new CompletableFuture<>();
            };

            ConnectAttempt.connectWithTimeout(Duration.ofMinutes(1), client, hanging).toFuture();
            // This one ends after ten ticks, and so proves that the other has had as many.
            ConnectAttempt.connectWithTimeout(Duration.ofMillis(500), client, CompletableFuture::new)
                    .onErrorComplete().block(Await.PATIENCE);
            Await.until("Lettuce is called", () -> calls.get() > 0);
            assertThat(calls).hasValue(1);

            handshakes.release();
            Await.until("the free loop is tried", () -> calls.get() > 1);
        } finally {
            handshakes.release(2);
            loops.shutdownGracefully(0, 1, TimeUnit.SECONDS).syncUninterruptibly();
        }
    }
}
