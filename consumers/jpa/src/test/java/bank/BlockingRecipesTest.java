package bank;

import static io.redislock.RedisLockException.unavailable;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import io.redislock.LockLostException;
import io.redislock.reactor.ReactiveRedisLocks;
import jakarta.persistence.EntityManager;
import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.context.annotation.Primary;
import org.springframework.core.env.Environment;
import org.springframework.transaction.annotation.Transactional;
import redis.embedded.RedisServer;
import redis.embedded.ports.EphemeralPortProvider;

/** Takes the handler and the job through each event, between their write and its commit. */
@Tag("slow")
class BlockingRecipesTest {

    private static final RedisServer REDIS = new RedisServer(new EphemeralPortProvider().next());
    private static Instance other;

    private final ReactiveRedisLocks others = other.bean(ReactiveRedisLocks.class);
    private final long id = other.openAccount();

    enum Recipe { HANDLER, JOB }

    /** A client's timeout reaches the handler as a disconnect. */
    enum Event { FAILED_WORK, HANGING_STEP, DISCONNECT, SHUTDOWN, SHUTDOWN_THAT_RUNS_OUT, LOSS }

    @BeforeAll
    static void start() throws IOException {
        REDIS.start();
        other = new Instance(REDIS);
    }

    @AfterEach
    void endTheHoldOfTheJob() {
        delete("interest");
    }

    @AfterAll
    static void stop() throws IOException {
        try {
            other.close();
        } finally {
            REDIS.stop();
        }
    }

    @ParameterizedTest(name = "{0}, {1}, commits: {2}")
    @CsvSource({
        "HANDLER, FAILED_WORK, false", "HANDLER, HANGING_STEP, false", "HANDLER, DISCONNECT, true",
        "HANDLER, SHUTDOWN, true", "HANDLER, SHUTDOWN_THAT_RUNS_OUT, false", "HANDLER, LOSS, false",
        "JOB, FAILED_WORK, false", "JOB, HANGING_STEP, false", "JOB, SHUTDOWN, true",
        "JOB, SHUTDOWN_THAT_RUNS_OUT, false", "JOB, LOSS, false"
    })
    void recipeKeepsItsPromise(Recipe recipe, Event event, boolean commits) throws IOException {
        String key = recipe == Recipe.JOB ? "interest" : "account:" + id;
        try (Instance bank = instance(event)) {
            PausingAccounts accounts = bank.bean(PausingAccounts.class);
            if (event == Event.DISCONNECT) {
                postAndLeave(bank, accounts.written());
                assertThat(isHeld(key)).isTrue();
                accounts.resumed().complete(null);
            } else {
                CompletableFuture<?> call = recipe == Recipe.HANDLER ? bank.post(deposit())
                        : CompletableFuture.runAsync(bank.bean(InterestJob.class)::addInterest, this::startThread);
                assertThat(accounts.written()).succeedsWithin(Instance.PATIENCE);
                cause(event, recipe, bank, key);
                assertOutcome(call, recipe, event);
            }
            if (recipe == Recipe.HANDLER) {
                await().atMost(Instance.PATIENCE).until(() -> !isHeld(key));
            }
        }

        assertThat(other.balance(id)).isEqualTo(commits ? 1 : 0);
        if (recipe == Recipe.HANDLER) {
            assertThat(other.post(deposit())).succeedsWithin(Instance.PATIENCE).isEqualTo(commits ? "2" : "1");
        } else {
            other.bean(InterestJob.class).addInterest();
            assertThat(other.balance(id)).as("only a lost key lets a late trigger run")
                    .isEqualTo(commits || event == Event.LOSS ? 1 : 0);
            assertThat(others.inspect(key).block(Instance.PATIENCE).holders().get(0).remaining()).hasValueSatisfying(
                    left -> assertThat(left).isBetween(Duration.ofHours(11), Duration.ofHours(12)));
        }
    }

    private void cause(Event event, Recipe recipe, Instance bank, String key) {
        CompletableFuture<Void> resumed = bank.bean(PausingAccounts.class).resumed();
        switch (event) {
            case FAILED_WORK -> resumed.completeExceptionally(new ArithmeticException());
            case SHUTDOWN -> {
                ReactiveRedisLocks locks = bank.bean(ReactiveRedisLocks.class);
                int port = port(bank);
                CompletableFuture<Void> closed = CompletableFuture.runAsync(bank::close, this::startThread);
                // Spring waits for a request before the locks begin to close.
                await().atMost(Instance.PATIENCE).until(() -> recipe == Recipe.HANDLER
                        ? catchThrowable(() -> new Socket("127.0.0.1", port).close()) != null
                        : unavailable().test(catchThrowable(() -> locks.withLockCallable("probe", lock -> 1).block())));
                resumed.complete(null);
                assertThat(closed).succeedsWithin(Instance.PATIENCE);
            }
            case SHUTDOWN_THAT_RUNS_OUT -> bank.close();
            case LOSS -> delete(key);
            default -> { }
        }
    }

    private static void assertOutcome(CompletableFuture<?> call, Recipe recipe, Event event) {
        if (event == Event.SHUTDOWN) {
            assertThat(call).succeedsWithin(Instance.PATIENCE);
            return;
        }
        var failure = assertThat(call).failsWithin(Instance.PATIENCE).withThrowableOfType(ExecutionException.class);
        if (recipe == Recipe.JOB) {
            failure.withCauseInstanceOf(
                    event == Event.FAILED_WORK ? IllegalStateException.class : LockLostException.class);
        } else if (event != Event.SHUTDOWN_THAT_RUNS_OUT) { // Tomcat may close the connection first
            failure.withMessageContaining("\"status\":500");
        }
    }

    private static Instance instance(Event event) {
        String limit = event == Event.SHUTDOWN_THAT_RUNS_OUT ? "100ms" : "1m";
        return new Instance(REDIS, "--spring.main.sources=" + PausingAccounts.class.getName(),
                "--spring.jpa.open-in-view=false",
                "--redislock.auto-renew=" + (event == Event.HANGING_STEP ? "3s" : "1h"),
                "--redislock.drain-timeout=" + limit, "--spring.lifecycle.timeout-per-shutdown-phase=" + limit);
    }

    private void postAndLeave(Instance bank, CompletableFuture<Void> written) throws IOException {
        try (var client = new Socket("127.0.0.1", port(bank))) {
            client.getOutputStream().write(("POST " + deposit() + " HTTP/1.1\r\nHost: localhost\r\n\r\n")
                    .getBytes(StandardCharsets.US_ASCII));
            assertThat(written).succeedsWithin(Instance.PATIENCE);
        }
    }

    private static int port(Instance bank) {
        return bank.bean(Environment.class).getRequiredProperty("local.server.port", Integer.class);
    }

    private String deposit() {
        return "/accounts/" + id + "/deposits/1";
    }

    private boolean isHeld(String key) {
        return others.query(key).block(Instance.PATIENCE) != null;
    }

    private void delete(String key) {
        others.query(key).flatMap(owner -> others.release(key, owner)).block(Instance.PATIENCE);
    }

    private void startThread(Runnable task) {
        new Thread(task).start();
    }

    /** Pauses after each write, until it is resumed or interrupted. */
    @Primary
    @Transactional
    static class PausingAccounts extends Accounts {

        private final EntityManager entities;
        private final CompletableFuture<Void> written = new CompletableFuture<>();
        private final CompletableFuture<Void> resumed = new CompletableFuture<>();

        PausingAccounts(EntityManager entities) {
            super(entities);
            this.entities = entities;
        }

        @Override
        public long deposit(long id, long amount) {
            long balance = super.deposit(id, amount);
            pause();
            return balance;
        }

        @Override
        public void addInterest() {
            super.addInterest();
            pause();
        }

        public CompletableFuture<Void> written() {
            return written;
        }

        public CompletableFuture<Void> resumed() {
            return resumed;
        }

        private void pause() {
            entities.flush();
            written.complete(null);
            try {
                resumed.get();
            } catch (InterruptedException | ExecutionException stopped) {
                throw new IllegalStateException(stopped);
            }
        }
    }
}
