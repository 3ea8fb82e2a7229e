package io.redislock.reactor.blockhound;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ServiceLoader;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.ReentrantLock;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import reactor.blockhound.BlockHound;
import reactor.blockhound.BlockingOperationError;
import reactor.blockhound.integration.BlockHoundIntegration;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** BlockHound with only the integrations that a user has, in a JVM of its own. */
@Tag("slow")
class StockBlockHoundTest {

    private static final int CALLERS = 16;

    @Test
    void contendedCallsAndTimersAreNotReported(@TempDir Path folder) throws Exception {
        Path output = folder.resolve("output");
        try (EmbeddedRedis server = EmbeddedRedis.start()) {
            Process process = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                    "-XX:TieredStopAtLevel=1", "-XX:ActiveProcessorCount=2", "-XX:+AllowRedefinitionToAddDeleteMethods",
                    "-cp", System.getProperty("java.class.path"), Program.class.getName(), server.uri())
                    .redirectErrorStream(true).redirectOutput(output.toFile()).start();
            try {
                assertThat(process.waitFor(2, TimeUnit.MINUTES)).as("it has ended").isTrue();
                assertThat(process.exitValue()).as(Files.readString(output)).isZero();
            } finally {
                process.destroyForcibly();
            }
        }
    }

    static final class Program {

        public static void main(String... args) {
            BlockHound.Builder builder = BlockHound.builder();
            ServiceLoader.load(BlockHoundIntegration.class).stream().map(ServiceLoader.Provider::get)
                    .filter(integration -> !(integration instanceof BlockHoundSetup)).sorted().forEach(builder::with);
            builder.blockingMethodCallback(method -> {
                new BlockingOperationError(method).printStackTrace();
                Runtime.getRuntime().halt(1);
            }).install();

            try (RedisClient client = RedisClient.create(args[0])) {
                ReactiveRedisLocks locks = ReactiveRedisLocks.builder(client).defaults(LocksFixture.PATIENT).build();
                Flux.range(0, CALLERS).flatMap(caller -> Flux.range(0, 1_000)
                        .concatMap(call -> locks.withLock("key " + (caller + call) % 8, lock -> Mono.just(call))
                                .subscribeOn(Schedulers.parallel()))).blockLast(Await.PATIENCE);
                // The calls seldom meet in the timer's queue, but these do.
                Flux.range(0, 4).flatMap(caller -> Flux.range(0, 200_000)
                        .doOnNext(each -> TimeSource.SYSTEM.schedule(() -> { }, Duration.ofMillis(each % 3)).dispose())
                        .subscribeOn(Schedulers.parallel())).blockLast(Await.PATIENCE);
                contendInMovedWork(locks);
                locks.close().block(Await.PATIENCE);
            }
        }

        private static void contendInMovedWork(ReactiveRedisLocks locks) {
            ReentrantLock shared = new ReentrantLock();
            AtomicBoolean contended = new AtomicBoolean();
            Mono<Void> work = Mono.fromRunnable(() -> {
                boolean moved = Thread.currentThread().getName().startsWith("redislock-overflow");
                ReentrantLock lock = moved ? shared : new ReentrantLock();
                lock.lock();
                long start = System.nanoTime();
                while (System.nanoTime() - start < Duration.ofMillis(2).toNanos()) {
                    contended.compareAndSet(false, lock.hasQueuedThreads());
                }
                lock.unlock();
            });
            Flux.range(0, CALLERS)
                    .flatMap(caller -> locks.withLock("key " + caller, lock -> work).repeat(() -> !contended.get()))
                    .blockLast(Await.PATIENCE);
        }
    }
}
