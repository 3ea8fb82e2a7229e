package io.redislock.reactor.threads;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.LockLostException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.lettuce.ApplicationRedisClientSource;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.thread.LibraryThreads;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.blockhound.BlockHound;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** For a while, no thread can start, as at a container's limit of processes. Each case needs a fresh JVM. */
@Tag("slow")
class ThreadShortageTest {

    @ParameterizedTest
    @ValueSource(strings = {"open locks", "dedicated loops", "blocking function", "replicas", "pools"})
    void shortageLeavesNothingStuck(String scenario, @TempDir Path folder) throws Exception {
        Path output = folder.resolve("output");
        try (EmbeddedRedis server = EmbeddedRedis.start()) {
            Process process = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                    "-XX:TieredStopAtLevel=1", "-XX:+AllowRedefinitionToAddDeleteMethods",
                    "-cp", System.getProperty("java.class.path"), Program.class.getName(), scenario, server.uri())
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

        private static final LibraryThreads THREADS = LibraryThreads.INSTANCE;
        private static final AtomicInteger FAILED_STARTS = new AtomicInteger();
        private static volatile boolean shortage;
        private static volatile boolean failsOnlyOnce;

        public static void main(String... args) {
            interceptThreadStarts();
            RedisClient client = RedisClient.create(args[1]);
            switch (args[0]) {
                case "open locks" -> lossesWaitsLogAndCloseGoOn(client, connect(client));
                case "dedicated loops" -> lossesWaitsLogAndCloseGoOn(client, connectAsTheStarterDoes(client));
                case "blocking function" -> blockingFunctionRunsAfterwards(client);
                case "replicas" -> replicasAreAwaitedAfterwards(connect(client));
                default -> {
                    withoutAnyThreadTasksAreRejectedButLoggingDoesNotThrow();
                    timerStartsTheMissingThreadAfterwards();
                    poolGrowsAfterwards();
                }
            }
            Await.until("the library's threads have ended", () -> Thread.getAllStackTraces().keySet().stream()
                    .noneMatch(thread -> thread.getName().startsWith("redislock-")));
        }

        /** Unlike a thread factory, this also reaches the threads of Reactor and Netty. */
        private static void interceptThreadStarts() {
            BlockHound.builder().markAsBlocking(Thread.class, "start", "()V")
                    .markAsBlocking(Thread.class, "start", "(Ljdk/internal/vm/ThreadContainer;)V")
                    .nonBlockingThreadPredicate(others -> thread -> true)
                    .blockingMethodCallback(method -> {
                        if (shortage && method.getName().equals("start")
                                && (FAILED_STARTS.incrementAndGet() == 1 || !failsOnlyOnce)) {
                            throw new OutOfMemoryError("unable to create native thread");
                        }
                    }).install();
        }

        private static void lossesWaitsLogAndCloseGoOn(RedisClient client, ReactiveRedisLocks locks) {
            LocksFixture.settle(locks, "unused");
            RedisCommands<String, String> redis = client.connect().sync();
            redis.set("busy", "another");
            shortage = true;
            assertThatThrownBy(new Thread(() -> { })::start).isInstanceOf(OutOfMemoryError.class);

            try (LoggedLines log = new LoggedLines()) {
                CompletableFuture<RedisLock> held = new CompletableFuture<>();
                CompletableFuture<Void> cancelled = new CompletableFuture<>();
                CompletableFuture<?> call = locks.withLock("lost", lock -> Mono.never()
                        .doOnRequest(demand -> held.complete(lock))
                        .doOnCancel(() -> cancelled.complete(null))).toFuture();
                assertThat(held).succeedsWithin(Await.PATIENCE);
                redis.del("lost");
                held.join().extend(LocksFixture.PATIENT.expiry()).block(Await.PATIENCE);

                assertThat(cancelled).succeedsWithin(Await.PATIENCE);
                assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat()
                        .withCauseInstanceOf(LockLostException.class);
                Await.until("the loss is logged", () -> !log.naming("lost").isEmpty());
            }
            assertThat(locks.acquire("busy", LocksFixture.PATIENT.waitAtMost(Duration.ofMillis(100)))
                    .blockOptional(Await.PATIENCE)).isEmpty();
            locks.close().block(Await.PATIENCE);
        }

        private static void blockingFunctionRunsAfterwards(RedisClient client) {
            ReactiveRedisLocks locks = connect(client);
            ReactiveRedisLocks onScheduler = ReactiveRedisLocks.builder(client).defaults(LocksFixture.PATIENT)
                    .scheduler(Schedulers.newBoundedElastic(2, 10, "application", 60, true)).build();
            Schedulers.boundedElastic(); // Reactor needs a thread even to create it
            shortage = true;

            assertThatThrownBy(() -> onScheduler.withLockCallable("key", lock -> "done").block(Await.PATIENCE))
                    .isInstanceOf(RejectedExecutionException.class);
            FAILED_STARTS.set(0);
            CompletableFuture<String> call = locks.withLockCallable("key",
                    LocksFixture.PATIENT.waitAtMost(Await.PATIENCE), lock -> "done").toFuture();
            Await.until("a spare thread has failed too", () -> FAILED_STARTS.get() >= 3);
            shortage = false;

            assertThat(call).succeedsWithin(Await.PATIENCE).isEqualTo("done");
            locks.close().and(onScheduler.close()).block(Await.PATIENCE);
        }

        /** The first wait for replicas opens a connection, and probes event loops that have no thread yet. */
        private static void replicasAreAwaitedAfterwards(ReactiveRedisLocks locks) {
            failsOnlyOnce = true; // Netty never reports a connection whose own loop has failed to start
            shortage = true;

            assertThat(locks.acquireOrFail("key", LocksFixture.PATIENT.connectedReplicas()).toFuture())
                    .succeedsWithin(Await.PATIENCE);

            assertThat(FAILED_STARTS).hasPositiveValue();
            locks.close().block(Await.PATIENCE);
        }

        private static void withoutAnyThreadTasksAreRejectedButLoggingDoesNotThrow() {
            shortage = true;
            AsyncLogger.of("test").warn("No thread can write this");
            assertThatThrownBy(() -> THREADS.runOnOtherThread(() -> { }))
                    .isInstanceOf(RejectedExecutionException.class);
            shortage = false;

            CompletableFuture<Void> ran = new CompletableFuture<>();
            THREADS.runOnOtherThread(() -> ran.complete(null));
            assertThat(ran).succeedsWithin(Await.PATIENCE);
        }

        private static void timerStartsTheMissingThreadAfterwards() {
            Disposable keepsTimerAlive = THREADS.timer.schedule(() -> { }, 1, TimeUnit.HOURS);
            CompletableFuture<Void> ran = new CompletableFuture<>();
            shortage = true;
            THREADS.offloadLossHandler(() -> ran.complete(null));
            endShortageAfterRetries();

            assertThat(ran).succeedsWithin(Await.PATIENCE);
            keepsTimerAlive.dispose();
        }

        private static void poolGrowsAfterwards() {
            Disposable retained = THREADS.retainThreads();
            CompletableFuture<Void> ran = new CompletableFuture<>();
            shortage = true;
            THREADS.offloadLossHandler(ran::join);
            THREADS.offloadLossHandler(() -> ran.complete(null));
            endShortageAfterRetries();

            assertThat(ran).succeedsWithin(Await.PATIENCE);
            retained.dispose();
        }

        private static void endShortageAfterRetries() {
            FAILED_STARTS.set(0);
            Await.until("the start is tried again and again", () -> FAILED_STARTS.get() >= 5);
            shortage = false;
        }

        private static ReactiveRedisLocks connect(RedisClient client) {
            return ReactiveRedisLocks.builder(client).defaults(LocksFixture.PATIENT).build();
        }

        private static ReactiveRedisLocks connectAsTheStarterDoes(RedisClient client) {
            ReactiveRedisLocks.Builder builder = ReactiveRedisLocks.builder(client).defaults(LocksFixture.PATIENT);
            ApplicationRedisClientSource source = new ApplicationRedisClientSource() {
                @Override
                public RedisClient currentClient() {
                    return client;
                }

                @Override
                public List<RedisURI> uris() {
                    return List.of();
                }
            };
            ((ApplicationRedisClientSource.ClientSourceSetter) builder).useClientSource(source);
            return builder.build();
        }
    }
}
