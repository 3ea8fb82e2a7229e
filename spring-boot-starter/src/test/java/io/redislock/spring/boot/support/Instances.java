package io.redislock.spring.boot.support;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.test.util.TestPropertyValues;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.event.ContextClosedEvent;

import static org.assertj.core.api.Assertions.assertThat;

/** The instances of one application without a web server. They have their own key prefix on the shared Redis. */
public final class Instances implements AutoCloseable {

    /** Longer than any test waits, so that an expiry cannot hide a missing release. */
    public static final Duration EXPIRY = Duration.ofMinutes(2);

    /** For a test of a loss, which the next renewal finds at the latest. */
    public static final String SHORT_EXPIRY = "redislock.expiry=6s";

    private final String prefix = UUID.randomUUID() + ":";
    private final RedisClient client = RedisClient.create(RedisServer.shared().uri());
    private final RedisCommands<String, String> redis = client.connect().sync();
    private final List<ConfigurableApplicationContext> contexts = new ArrayList<>();

    public ConfigurableApplicationContext start(List<String> properties,
            Consumer<AnnotationConfigApplicationContext> beans) {
        AnnotationConfigApplicationContext context = new AnnotationConfigApplicationContext();
        TestPropertyValues.of("redislock.connection.url=" + RedisServer.shared().uri(),
                "redislock.key-prefix=" + prefix, "redislock.expiry=" + EXPIRY, "redislock.command-timeout=1m")
                .and(properties).applyTo(context);
        context.register(Application.class);
        beans.accept(context);
        contexts.add(context);
        context.refresh();
        return context;
    }

    /** Returns once the application's own listeners know that it is closing. */
    public static CompletableFuture<Void> beginToClose(ConfigurableApplicationContext context) {
        CountDownLatch published = new CountDownLatch(1);
        context.addApplicationListener(event -> {
            if (event instanceof ContextClosedEvent) {
                published.countDown();
            }
        });
        CompletableFuture<Void> closed = CompletableFuture.runAsync(context::close, task -> new Thread(task).start());
        Await.until("the context is closing", () -> published.getCount() == 0);
        return closed;
    }

    /** Watches for long enough that a cancel which is on its way would arrive. */
    public static void assertStays(String what, BooleanSupplier condition) {
        assertThat(Await.within(Duration.ofMillis(300), () -> !condition.getAsBoolean())).as("Not so: " + what)
                .isFalse();
    }

    public void delete(String key) {
        assertThat(redis.del(prefix + key)).as("Deleted keys").isOne();
    }

    public boolean exists(String key) {
        return redis.exists(prefix + key) == 1;
    }

    /** Is negative if the key does not exist. */
    public Duration timeLeft(String key) {
        return Duration.ofMillis(redis.pttl(prefix + key));
    }

    public void closeAll() {
        contexts.forEach(ConfigurableApplicationContext::close);
    }

    @Override
    public void close() {
        closeAll();
        client.shutdown();
    }

    @ImportAutoConfiguration(RedisLockAutoConfiguration.class)
    static class Application {
    }
}
