package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.support.TransactionTemplate;
import reactor.core.publisher.Mono;

/**
 * A thread of the common pool that waits for a {@code CompletableFuture} runs its queued tasks meanwhile. That pool is
 * not used on two processors, so the program runs in a JVM of its own.
 */
class CommonPoolTransactionTest {

    @Test
    @Tag("slow")
    void noTaskRunsInsideACommitOrTheShutdown(@TempDir Path folder) throws Exception {
        Path output = folder.resolve("output");
        Process program = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1", "-XX:ActiveProcessorCount=4", "-cp", System.getProperty("java.class.path"),
                Program.class.getName(), RedisServer.shared().uri().toString())
                .redirectErrorStream(true).redirectOutput(output.toFile()).start();
        try {
            assertThat(program.onExit()).succeedsWithin(Await.PATIENCE.multipliedBy(4));
        } finally {
            program.destroyForcibly();
        }

        assertThat(Files.readAllLines(output)).contains("saved 200", "ran inside the shutdown: 0");
    }

    static final class Program {

        public static void main(String[] arguments) {
            Contexts.runner().withPropertyValues("spring.data.redis.url=" + arguments[0], "redislock.wait-at-most=1m",
                    "redislock.command-timeout=1m").run(context -> {
                        System.out.println("saved " + deposit(context.getBean(ReactiveRedisLocks.class)));
                        System.out.println("ran inside the shutdown: " + close(context));
                    });
        }

        private static int deposit(ReactiveRedisLocks locks) {
            String key = UUID.randomUUID().toString();
            DriverManagerDataSource database = new DriverManagerDataSource("jdbc:h2:mem:pool;DB_CLOSE_DELAY=-1");
            JdbcTemplate jdbc = new JdbcTemplate(database);
            TransactionTemplate transaction = new TransactionTemplate(new DataSourceTransactionManager(database));
            jdbc.execute("create table account as select 0 as balance");
            database.setUrl("jdbc:h2:mem:pool;AUTOCOMMIT=OFF"); // As in JPA, a write after the commit is dropped.
            Supplier<Integer> balance = () -> jdbc.queryForObject("table account", Integer.class);
            Runnable deposit = () -> transaction.execute(status -> BlockingLocks.of(locks)
                    .withLock(key, lock -> jdbc.update("update account set balance = ?", balance.get() + 1)));

            awaitOutsidePool(CompletableFuture.supplyAsync(() -> runTasks(deposit)).thenCompose(all -> all));
            return balance.get();
        }

        private static int close(ConfigurableApplicationContext context) {
            ThreadLocal<Boolean> closing = ThreadLocal.withInitial(() -> false);
            AtomicInteger inside = new AtomicInteger();
            awaitOutsidePool(CompletableFuture.supplyAsync(() -> {
                context.getBean(ReactiveRedisLocks.class).withLock("drained", lock -> Mono.delay(Duration.ofSeconds(1)))
                        .subscribe();
                Await.until("the lock is held", () -> !context.getBean(ReactiveRedisLocks.class).holds().isEmpty());
                CompletableFuture<Void> tasks = runTasks(() -> {
                    inside.addAndGet(closing.get() ? 1 : 0);
                    LockSupport.parkNanos(Duration.ofMillis(10).toNanos());
                });
                closing.set(true);
                context.close();
                closing.remove();
                return tasks;
            }).thenCompose(all -> all));
            return inside.get();
        }

        private static CompletableFuture<Void> runTasks(Runnable task) {
            return CompletableFuture.allOf(Stream.generate(() -> CompletableFuture.runAsync(task)).limit(200)
                    .toArray(CompletableFuture<?>[]::new));
        }

        private static void awaitOutsidePool(CompletableFuture<Void> tasks) {
            Mono.fromFuture(tasks).block();
        }
    }
}
