package io.redislock.examples.moving;

import static io.redislock.RedisLockException.busy;
import static io.redislock.RedisLockException.unavailable;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RecipeEvent;
import io.redislock.testsupport.Step;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.redisson.api.RLockReactive;
import org.redisson.api.RedissonClient;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** Takes the recipes for Redisson's users through each event. Without the starter, a disconnect is a plain cancel. */
@Tag("slow")
@ExtendWith(OnRedis.class)
class RedissonRecipesTest {

    private static final RedissonClient REDISSON = RedissonTest.redisson();
    private static final Duration SHORT = Duration.ofSeconds(2);
    private static final Duration HOUR = Duration.ofHours(1);

    private final Step step = new Step();
    private final Sinks.Empty<Void> timeIsUp = Sinks.empty();
    private final ReactiveRedisLocks other = OnRedis.instance("lock:");
    private ReactiveRedisLocks locks;

    enum Recipe { RUN_ONCE, BOTH_LOCKS }

    @AfterEach
    void close() {
        step.finish();
        Mono.when(locks.close(), other.close()).block(Await.PATIENCE);
    }

    @AfterAll
    static void shutDownRedisson() {
        REDISSON.shutdown();
    }

    @ParameterizedTest(name = "{0}, {1}, work ends in time: {2}")
    @CsvSource({
        "RUN_ONCE, CALLER_TIMEOUT, false", "RUN_ONCE, SOURCE_FAILURE, false", "RUN_ONCE, SIBLING_FAILURE, false",
        "RUN_ONCE, HANGING_STEP, false", "RUN_ONCE, SHUTDOWN, false", "RUN_ONCE, SHUTDOWN, true",
        "RUN_ONCE, LOSS, false",
        "BOTH_LOCKS, CALLER_TIMEOUT, true", "BOTH_LOCKS, SOURCE_FAILURE, false", "BOTH_LOCKS, SIBLING_FAILURE, true",
        "BOTH_LOCKS, HANGING_STEP, false", "BOTH_LOCKS, SHUTDOWN, false", "BOTH_LOCKS, SHUTDOWN, true",
        "BOTH_LOCKS, LOSS, false"
    })
    void recipeKeepsItsPromise(Recipe recipe, RecipeEvent event, boolean inTime) {
        LockOptions patient = LockOptions.defaults().commandTimeout(Await.PATIENCE);
        locks = ReactiveRedisLocks.builder(OnRedis.CLIENT).keyPrefix("lock:")
                .defaults(event == RecipeEvent.HANGING_STEP ? patient.autoRenew(SHORT) : patient)
                .drainTimeout(inTime ? Await.PATIENCE : Duration.ofMillis(100)).build();

        switch (recipe) {
            case RUN_ONCE -> onlyASuccessKeepsOthersOut(event, inTime);
            case BOTH_LOCKS -> oldCodeEndsUnderItsOwnLock(event, inTime);
        }
    }

    private void onlyASuccessKeepsOthersOut(RecipeEvent event, boolean inTime) {
        CompletableFuture<?> call = meet(event, inTime, new KeptAfterSuccess(locks).runOnce(step.run(), HOUR));
        if (inTime) {
            step.finish();
            assertThat(call).succeedsWithin(Await.PATIENCE);
        } else {
            Await.until("the job has ended", () -> step.running() == 0);
        }
        Await.until("the lock is free", () -> OnRedis.COMMANDS.exists("lock:job") == 0);

        step.hold();
        step.finish();
        new KeptAfterSuccess(other).runOnce(step.run(), HOUR).repeat(1).blockLast(Await.PATIENCE);

        assertThat(step.finished()).as("one success among all runs").isOne();
        assertThat(OnRedis.COMMANDS.ttl("lock:job:done")).isBetween(3_400L, 3_600L);
    }

    private void oldCodeEndsUnderItsOwnLock(RecipeEvent event, boolean inTime) {
        RLockReactive old = REDISSON.reactive().getLock("job");
        Mono<Void> oldCode = Mono.usingWhen(old.lock(1).thenReturn(old), held -> step.run(), held -> old.unlock(1));

        meet(event, inTime, new BothLocks(locks).withBothLocks(List.of("job"), locks.defaults(), oldCode));

        if (inTime) {
            assertThat(other.acquireOrFail("job", other.defaults().noWait()).toFuture())
                    .failsWithin(Await.PATIENCE).withThrowableThat().havingCause().matches(busy());
        } else {
            Await.until("the new lock is free", () -> OnRedis.COMMANDS.exists("lock:job") == 0);
        }
        if (event != RecipeEvent.SOURCE_FAILURE) {
            assertThat(old.isLocked().block(Await.PATIENCE)).isTrue();
            step.finish();
            step.awaitFinished(1);
        }
        Await.until("both locks are free", () -> OnRedis.COMMANDS.exists("job", "lock:job") == 0);
        assertThat(step.cancelled()).isZero();
    }

    /** Starts the call, lets the event happen during its work, and checks what the caller is told. */
    private CompletableFuture<?> meet(RecipeEvent event, boolean inTime, Mono<?> recipe) {
        Step sibling = new Step();
        Mono<?> caller = event == RecipeEvent.SIBLING_FAILURE ? Mono.when(recipe, sibling.run()) : recipe;
        CompletableFuture<?> call = caller.timeout(timeIsUp.asMono()).toFuture();
        step.awaitStarted(1);
        switch (event) {
            case CALLER_TIMEOUT -> timeIsUp.tryEmitEmpty();
            case SOURCE_FAILURE -> step.fail(new ArithmeticException());
            case SIBLING_FAILURE -> sibling.fail(new ArithmeticException());
            case SHUTDOWN -> {
                locks.close().subscribe();
                Await.until("new calls are refused", () -> locks.withLock("probe", lock -> Mono.just(false))
                        .onErrorReturn(unavailable(), true).block(Await.PATIENCE));
            }
            case LOSS -> OnRedis.COMMANDS.del("lock:job");
            default -> { }
        }
        if (event != RecipeEvent.SHUTDOWN || !inTime) {
            assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat().withCauseInstanceOf(switch (event) {
                case CALLER_TIMEOUT -> TimeoutException.class;
                case SOURCE_FAILURE, SIBLING_FAILURE -> ArithmeticException.class;
                default -> LockLostException.class;
            });
        }
        return call;
    }
}
