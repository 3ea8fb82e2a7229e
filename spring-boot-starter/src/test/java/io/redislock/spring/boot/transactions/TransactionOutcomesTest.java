package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

import io.redislock.LockLostException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;
import org.springframework.transaction.reactive.TransactionalOperator;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.core.scheduler.Schedulers;

/** However a transaction under a lock ends, it has ended before the lock is released. */
@ExtendWith(OutputCaptureExtension.class)
class TransactionOutcomesTest extends TransactionFixture {

    @Test
    void completionCommitsBeforeTheRelease() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            assertThat(accounts.lockedTransaction(work.thenReturn(7)).block(Await.PATIENCE)).isEqualTo(7);
            assertThat(steps.historyAtRelease()).isEqualTo("begin work commit release");
        });
    }

    @ParameterizedTest
    @CsvSource({
        "begin, release",
        "work, begin rollback release",
        "commit, begin work rollback release"
    })
    void errorReachesTheCallerAndReleasesTheLock(String step, String history) {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            steps.fail(step);

            assertThatThrownBy(() -> accounts.lockedTransaction(work).block(Await.PATIENCE))
                    .hasMessage(step + " failed");
            assertThat(steps.historyAtRelease()).isEqualTo(history);
        });
    }

    @ParameterizedTest
    @CsvSource({
        "work, rollback, begin rollback release",
        "commit, commit, begin work commit release"
    })
    void cancelKeepsTheLockUntilTheTransactionHasEnded(String step, String pending, String history) {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            steps.pause(pending);

            cancelDuring(step, accounts.lockedTransaction(work));

            assertHeldDuring(pending, context);
            assertThat(steps.historyAtRelease()).isEqualTo(history);
        });
    }

    @Test
    void cancelDuringTheBeginReleasesTheLockAndRollsBackLater() {
        runner().run(context -> {
            cancelDuring("begin", context.getBean(Accounts.class).lockedTransaction(work));
            assertThat(steps.historyAtRelease()).isEqualTo("release");

            steps.resume("begin");

            Await.until("the rollback", () -> steps.history().contains("rollback"));
            assertThat(steps.history()).isEqualTo("release begin rollback");
        });
    }

    @Test
    void cancelDuringTheRollbackWaitsForIt() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            steps.fail("work");

            cancelDuring("rollback", accounts.lockedTransaction(work));

            assertHeldDuring("rollback", context);
            assertThat(steps.historyAtRelease()).isEqualTo("begin rollback release");
        });
    }

    @ParameterizedTest
    @CsvSource({
        "begin, begin",
        "work, rollback",
        "commit, commit"
    })
    void failureAfterACancelIsLoggedAndReleasesTheLock(String step, String failing, CapturedOutput output) {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            steps.pause(failing);
            cancelDuring(step, accounts.lockedTransaction(work));

            steps.fail(failing);

            assertThat(steps.historyAtRelease()).doesNotContain("commit");
            Await.until("the failure is logged", () -> output.getAll().contains("failed after it was cancelled"));
        });
    }

    @Test
    void rollbackGivesAStatementInFlightAHeadStart() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            AtomicLong cancelledAt = new AtomicLong();
            // then() hands out its subscription before the step starts, so the cancel is seen when it is made.
            Mono<Void> timed = Mono.empty().then(work).doOnCancel(() -> cancelledAt.set(System.nanoTime()));
            cancelDuring("work", accounts.lockedTransaction(timed));

            steps.awaitStart("rollback");

            assertThat(Duration.ofNanos(System.nanoTime() - cancelledAt.get())).isGreaterThan(Duration.ofMillis(49));
        });
    }

    @Test
    void rollbackWaitsForAMethodThatIsStillOnTheStack() {
        runner().run(context -> {
            Sinks.Empty<Void> disconnect = Sinks.empty();
            CompletableFuture<Boolean> overtaken = new CompletableFuture<>();
            Mono<Void> stalling = Mono.fromRunnable(() -> {
                CompletableFuture.runAsync(disconnect::tryEmitEmpty).join();
                overtaken.complete(Await.within(Duration.ofMillis(300), () -> steps.history().contains("rollback")));
            });

            context.getBean(Accounts.class).lockedTransaction(stalling).takeUntilOther(disconnect.asMono()).subscribe();

            assertThat(overtaken).succeedsWithin(Await.PATIENCE).isEqualTo(false);
            assertThat(steps.historyAtRelease()).isEqualTo("begin rollback release");
        });
    }

    @Test
    void cancelRollsBackWhateverTheRollbackRules() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            cancelDuring("work", accounts.neverRolledBack(work));

            assertThat(steps.historyAtRelease()).isEqualTo("begin rollback release");
        });
    }

    @ParameterizedTest
    @CsvSource({"begin", "rollback"})
    void fatalErrorRollsBackAndReleasesTheLock(String asynchronous) {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            Mono<Void> overflow = Mono.fromRunnable(() -> {
                throw new StackOverflowError();
            });
            steps.pause(asynchronous);

            CompletableFuture<Void> call = accounts.lockedTransaction(overflow).toFuture();

            assertHeldDuring(asynchronous, context);
            assertThat(call).failsWithin(Await.PATIENCE)
                    .withThrowableThat().withRootCauseInstanceOf(StackOverflowError.class);
            assertThat(steps.historyAtRelease()).isEqualTo("begin rollback release");
        });
    }

    @Test
    void finishOnCancelCommitsABareTransactionalOperator() {
        runner().withPropertyValues("redislock.finish-on-cancel=true").run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            cancelDuring("work", accounts.locked(TransactionalOperator.create(steps).transactional(work)));

            assertHeldDuring("work", context);
            assertThat(steps.historyAtRelease()).isEqualTo("begin work commit release");
        });
    }

    @Test
    void lossRollsBack() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            steps.pause("work");
            CompletableFuture<Void> call = accounts.lockedTransaction(work).toFuture();
            steps.awaitStart("work");

            context.getBean(ReactiveStringRedisTemplate.class).delete(prefix + KEY).block(Await.PATIENCE);

            assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat()
                    .withCauseInstanceOf(LockLostException.class);
            Await.until("the rollback", () -> steps.history().equals("begin rollback"));
        });
    }

    @Test
    void closeRollsBackBeforeTheKeyIsDeleted() {
        runner().withPropertyValues("redislock.close-timeout=1m").run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            ReactiveStringRedisTemplate redis = context.getBean(ReactiveStringRedisTemplate.class);
            BooleanSupplier deleted = () -> Boolean.FALSE.equals(redis.hasKey(prefix + KEY).block(Await.PATIENCE));
            steps.pause("work", "rollback");
            CompletableFuture<Void> call = accounts.lockedTransaction(work).toFuture();
            steps.awaitStart("work");

            CompletableFuture<Void> closed = context.getBean(ReactiveRedisLocks.class).close().toFuture();

            steps.awaitStart("rollback");
            assertThat(Await.within(Duration.ofMillis(100), deleted)).isFalse();
            steps.resume("rollback");
            assertThat(closed).succeedsWithin(Await.PATIENCE);
            assertThat(deleted.getAsBoolean()).isTrue();
            assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat()
                    .withCauseInstanceOf(LockLostException.class);
        });
    }

    @Test
    @Tag("slow")
    void cancelAtAnyMomentLeavesNoTransactionOpenAndNoLockHeld() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            for (int round = 0; round < 100; round++) {
                Mono<Void> inner = accounts.requiresNew(work.subscribeOn(Schedulers.parallel()));
                Disposable caller = accounts.lockedTransaction(inner).subscribe();
                LockSupport.parkNanos(ThreadLocalRandom.current().nextLong(1_500_000));
                caller.dispose();

                assertThat(accounts.locked(Mono.fromSupplier(steps::open)).block(Await.PATIENCE)).isZero();
            }
        });
    }
}
