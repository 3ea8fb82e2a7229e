package io.redislock.reactor.threads;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.test.InMemoryLocks;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledForJreRange;
import org.junit.jupiter.api.condition.JRE;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import reactor.core.publisher.Flux;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/** Spare threads of an application that chose virtual threads. By reflection, because this compiles for Java 17. */
@EnabledForJreRange(min = JRE.JAVA_21)
class VirtualThreadsTest {

    @RegisterExtension
    static final LocksFixture REDIS = LocksFixture.onTheSharedServer();

    @Test
    void nestedFunctionsOfAVirtualSchedulerStayVirtual() throws Exception {
        int callers = 500;
        CyclicBarrier all = new CyclicBarrier(callers);
        Scheduler virtual = Schedulers.fromExecutorService(
                (ExecutorService) Executors.class.getMethod("newVirtualThreadPerTaskExecutor").invoke(null));
        ReactiveRedisLocks locks = REDIS.locks(builder -> builder.scheduler(virtual));

        List<Boolean> nested = Flux.range(0, callers).flatMap(i -> locks.withLockCallable(REDIS.freshKey(),
                outer -> locks.withLockCallable(REDIS.freshKey(), inner -> {
                    all.await();
                    return isVirtual();
                }).block()), callers).collectList().block(PATIENCE);

        assertThat(nested).hasSize(callers).containsOnly(true);
    }

    /** In a process of its own, because Reactor reads the property once. */
    @Test
    void spareThreadsOfAVirtualBoundedElasticAreVirtual(@TempDir Path directory) throws Exception {
        Path output = directory.resolve("output");
        Process application = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-Dreactor.schedulers.defaultBoundedElasticOnVirtualThreads=true",
                "-Dreactor.schedulers.defaultBoundedElasticSize=1",
                "-cp", System.getProperty("java.class.path"), Occupied.class.getName())
                .redirectErrorStream(true).redirectOutput(output.toFile()).start();
        try {
            assertThat(application.onExit()).succeedsWithin(PATIENCE.multipliedBy(2));
        } finally {
            application.destroyForcibly();
        }

        assertThat(Files.readString(output)).containsPattern("VirtualThread\\[#\\d+,redislock-spare-\\d+]");
    }

    private static boolean isVirtual() throws ReflectiveOperationException {
        return (Boolean) Thread.class.getMethod("isVirtual").invoke(Thread.currentThread());
    }

    static final class Occupied {

        public static void main(String[] arguments) {
            Schedulers.boundedElastic().schedule(new CompletableFuture<Void>()::join);
            System.out.println(new InMemoryLocks().withLockCallable("key", lock -> Thread.currentThread().toString())
                    .block(PATIENCE));
        }
    }
}
