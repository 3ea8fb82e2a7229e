package bank;

import static io.redislock.RedisLockException.unavailable;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import io.redislock.reactor.BlockingLocks;
import java.io.IOException;
import java.time.Instant;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.annotation.EnableScheduling;
import redis.embedded.RedisServer;
import redis.embedded.ports.EphemeralPortProvider;

/** A job that is still running when Spring has stopped waiting for its scheduler. */
class JobShutdownTest {

    private final RedisServer redis = new RedisServer(new EphemeralPortProvider().next());

    @BeforeEach
    void startRedis() throws IOException {
        redis.start();
    }

    @AfterEach
    void stopRedis() throws IOException {
        redis.stop();
    }

    @Test
    void jobCommitsDuringTheDrain() {
        var begun = new CompletableFuture<Void>();
        var balance = new CompletableFuture<Long>();
        try (var bank = new Instance(redis, "--spring.main.sources=" + Scheduling.class.getName(),
                "--spring.lifecycle.timeout-per-shutdown-phase=100ms")) {
            BlockingLocks blocking = bank.bean(BlockingLocks.class);
            Accounts accounts = bank.bean(Accounts.class);
            // The hold keeps the application's own job from running, whatever the time of day.
            bank.bean(InterestJob.class).addInterest();
            long id = bank.openAccount();
            bank.bean(TaskScheduler.class).schedule(() -> balance.complete(blocking.withLock("job", lock -> {
                begun.complete(null);
                awaitTheDrain(blocking);
                return blocking.withLock("account:" + id, inner -> accounts.deposit(id, 5));
            })), Instant.now());
            assertThat(begun).succeedsWithin(Instance.PATIENCE);
        }

        assertThat(balance).succeedsWithin(Instance.PATIENCE).isEqualTo(5L);
    }

    /** Awaitility polls on a thread of its own, whose calls are not nested and so are refused by the drain. */
    private static void awaitTheDrain(BlockingLocks blocking) {
        await().atMost(Instance.PATIENCE)
                .until(() -> catchThrowable(() -> blocking.withLock("probe", lock -> null)), unavailable());
    }

    @EnableScheduling
    static class Scheduling {
    }
}
