package io.redislock.spring.boot.transactions;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.FieldSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.transaction.reactive.TransactionalOperator;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** What a transaction waits for, and what ends that wait. {@code CallTreeTest} checks the resulting rows. */
@ExtendWith(OutputCaptureExtension.class)
@Tag("slow")
@Tag("versions")
class FinishingWorkTest extends DeadlineFixture {

    static final List<Arguments> UNRELATED_WORK = inAndOutsideALock("callable", "callables", "flight", "leader");
    static final List<Arguments> LOSSES = inAndOutsideALock("deleted", "revoked", "closed");

    private static final String ITEM = "item";
    private static final String OVERDUE = "has waited 77000 ms for the work under the lock \"item\"";

    private final Sinks.Empty<Void> timeout = Sinks.empty();
    /** A blocking function waits for this despite its interrupt. */
    private final CompletableFuture<String> unblocked = new CompletableFuture<>();
    private final Disposable.Composite jobs = Disposables.composite();
    private ReactiveRedisLocks locks;
    private Accounts accounts;

    enum Owner { UNDER_A_LOCK, OUTSIDE_ANY_LOCK, OPERATOR_UNDER_A_LOCK }

    /** An operator waits in the same way as a transaction outside any lock. */
    private static List<Arguments> inAndOutsideALock(String... kinds) {
        return Stream.of(Owner.UNDER_A_LOCK, Owner.OUTSIDE_ANY_LOCK)
                .flatMap(owner -> Stream.of(kinds).map(kind -> Arguments.of(owner, kind))).toList();
    }

    @AfterEach
    void endJobs() {
        jobs.dispose();
    }

    @ParameterizedTest
    @EnumSource
    void commitWaitsForCancelledWork(Owner owner) {
        capturedDelay = Duration.ofSeconds(1);
        run(() -> {
            CompletableFuture<Void> call = startAndTimeOut(owner, finishing(work), Mono.empty());
            steps.resume("work");

            assertThat(call).succeedsWithin(PATIENCE);
            assertThat(history()).isEqualTo("begin work commit");
            assertThat(deadlines).as("limits on the wait for a cancel").isEmpty();
        });
    }

    @ParameterizedTest
    @EnumSource
    void rollbackWaitsForCancelledWork(Owner owner) {
        run(() -> assertRollbackWaits(owner, finishing(work)));
    }

    @Test
    void rollbackWaitsForTheWorkOfUsingWhen() {
        run(() -> assertRollbackWaits(Owner.OUTSIDE_ANY_LOCK,
                RedisLock.usingWhen(locks.acquireOrFail(ITEM, options()), lock -> work)));
    }

    @Test
    void rollbackWaitsForACancelThatIsStillOnItsWay() {
        capturedDelay = Duration.ofSeconds(1); // the limit of this wait
        run(() -> {
            Sinks.Empty<Void> arrival = Sinks.empty();
            Mono<Void> inner = startedWithoutAwaiting(finishing(work).takeUntilOther(arrival.asMono()));
            CompletableFuture<Void> call = startAndTimeOut(Owner.OUTSIDE_ANY_LOCK, inner.then(Mono.never()), soldOut());

            arrival.tryEmitEmpty();
            deadlines.forEach(Runnable::run);
            assertNoRollbackYet();
            steps.resume("work");

            assertThat(call).failsWithin(PATIENCE);
            assertThat(history()).isEqualTo("begin work rollback");
        });
    }

    /** The work may use the suspended transaction's connection, if another transaction manager has suspended it. */
    @Test
    void suspendedTransactionWaitsToo() {
        run(() -> {
            CompletableFuture<Void> call = startAndTimeOut(Owner.OUTSIDE_ANY_LOCK,
                    accounts.locked(accounts.requiresNew(finishing(work))), Mono.empty());
            steps.resume("work");

            assertThat(call).succeedsWithin(PATIENCE);
            assertThat(history()).startsWith("begin begin2 work ");
        });
    }

    /** A later rollback to the savepoint would undo what the caller has written since. */
    @Test
    void savepointOfACancelledCallDoesNotWait() {
        run(() -> {
            CompletableFuture<Void> call =
                    startAndTimeOut(Owner.UNDER_A_LOCK, accounts.nested(finishing(work)), Mono.empty());
            awaitHistory("begin begin2 rollback");
            steps.resume("work");

            assertThat(call).succeedsWithin(PATIENCE);
            assertThat(history()).isEqualTo("begin begin2 rollback work commit");
        });
    }

    @Test
    void savepointOfAFailedCallWaits() {
        run(() -> {
            Mono<Void> failing = finishing(work).takeUntilOther(timeout.asMono()).then(soldOut());
            CompletableFuture<Void> call =
                    accounts.lockedTransaction(accounts.nested(failing).onErrorComplete()).toFuture();
            steps.awaitStart("work");
            timeout.tryEmitEmpty();
            steps.resume("work");

            assertThat(call).succeedsWithin(PATIENCE);
            assertThat(history()).isEqualTo("begin begin2 work rollback commit");
        });
    }

    @Test
    void rollbackWaitsWithInMemoryLocks() {
        run(runner().withBean(ReactiveRedisLocks.class, InMemoryLocks::new),
                () -> assertRollbackWaits(Owner.UNDER_A_LOCK, finishing(work)));
    }

    private void assertRollbackWaits(Owner owner, Mono<?> inner) {
        CompletableFuture<Void> call = startAndTimeOut(owner, inner, soldOut());
        steps.resume("work");

        assertThat(call).failsWithin(PATIENCE).withThrowableThat().withMessageContaining("sold out");
        assertThat(history()).isEqualTo("begin work rollback");
    }

    @ParameterizedTest
    @FieldSource("UNRELATED_WORK")
    void commitIgnoresWorkThatNeverUsesItsConnection(Owner owner, String kind) {
        run(() -> {
            startAndTimeOut(owner, unrelatedWork(kind), Mono.empty());

            awaitHistory("begin commit");
        });
    }

    @ParameterizedTest
    @FieldSource("UNRELATED_WORK")
    void rollbackIgnoresWorkThatNeverUsesItsConnection(Owner owner, String kind) {
        run(() -> {
            startAndTimeOut(owner, unrelatedWork(kind), soldOut());

            awaitHistory("begin rollback");
        });
    }

    private Mono<?> unrelatedWork(String kind) {
        return switch (kind) {
            case "callable" -> locks.withLockCallable(ITEM, options(), lock -> block());
            case "callables" -> locks.withLocksCallable(List.of(ITEM, "other"), options(), all -> block());
            case "flight" -> locks.singleFlight(ITEM, options(), Mono.empty(), lock -> work);
            default -> startedWithoutAwaiting(locks.whileLeader(ITEM, options(), lock -> work).then())
                    .then(Mono.never());
        };
    }

    @ParameterizedTest
    @EnumSource
    void commitIgnoresAJobThatIsNotAwaited(Owner owner) {
        capturedDelay = Duration.ofSeconds(1);
        run(() -> {
            startAndTimeOut(owner, startedWithoutAwaiting(finishing(work)).then(Mono.never()), Mono.empty());

            awaitHistory("begin commit");
        });
    }

    /** The job might be waiting for a row that the transaction has locked. */
    @ParameterizedTest
    @EnumSource(names = {"UNDER_A_LOCK", "OUTSIDE_ANY_LOCK"})
    void rollbackGivesUpOnAJobThatIsNeverCancelled(Owner owner) {
        run(() -> {
            startAndTimeOut(owner, startedWithoutAwaiting(finishing(work)).then(Mono.never()), soldOut());

            awaitHistory("begin rollback");
        });
    }

    @ParameterizedTest
    @EnumSource(names = {"UNDER_A_LOCK", "OUTSIDE_ANY_LOCK"})
    void rollbackGivesAllCallsOfAJobOneSecondInAll(Owner owner) {
        capturedDelay = Duration.ofSeconds(1);
        run(() -> {
            Sinks.Empty<Void> second = Sinks.empty();
            Mono<Void> job = Mono.when(finishing(work),
                    second.asMono().then(locks.withLock("other", options(), lock -> steps.step("later"))));
            steps.pause("later");
            Mono<Void> failing = startedWithoutAwaiting(job).then(timeout.asMono()).then(soldOut());
            (owner == Owner.UNDER_A_LOCK ? accounts.lockedTransaction(accounts.required(failing))
                    : accounts.required(failing)).onErrorComplete().subscribe();
            steps.awaitStart("work");
            timeout.tryEmitEmpty();
            Await.until("the rollback waits", () -> !deadlines.isEmpty());
            second.tryEmitEmpty();
            steps.awaitStart("later");

            deadlines.remove().run();

            awaitHistory("begin rollback");
            steps.resume("later");
        });
    }

    @Test
    void cleanupAfterALossCommitsWorkThatWasNotCancelled() {
        run(() -> {
            Mono<Void> audit = accounts.required(finishing(Mono.empty()));
            accounts.locked(Mono.usingWhen(Mono.just(1), one -> work, one -> audit, (one, failure) -> audit,
                    one -> audit)).onErrorComplete().subscribe();
            steps.awaitStart("work");

            locks.revoke(KEY).block(PATIENCE);

            awaitHistory("begin commit");
        });
    }

    @ParameterizedTest
    @FieldSource("LOSSES")
    void lossEndsTheWaitEvenIfTheWorkDoesNotStop(Owner owner, String loss) {
        run(() -> {
            startAndTimeOut(owner, finishing(locks.withLockCallable("other", lock -> block())), soldOut());
            assertThat(history()).isEqualTo("begin");

            switch (loss) {
                case "deleted" -> delete(ITEM);
                case "revoked" -> locks.revoke(ITEM).block(PATIENCE);
                default -> locks.close().subscribe();
            }

            awaitHistory("begin rollback");
        });
    }

    @Test
    void rollbackGivesAStatementOfLostWorkAHeadStart() {
        capturedDelay = Duration.ofMillis(50);
        run(() -> {
            startAndTimeOut(Owner.OUTSIDE_ANY_LOCK, finishing(work), soldOut());
            locks.revoke(ITEM).block(PATIENCE);
            assertNoRollbackYet();

            Await.until("the rollback", () -> {
                deadlines.forEach(Runnable::run);
                return history().equals("begin rollback");
            });
        });
    }

    @ParameterizedTest
    @EnumSource(names = {"UNDER_A_LOCK", "OPERATOR_UNDER_A_LOCK"})
    void lossOfTheEnclosingLockTurnsAWaitingCommitIntoARollback(Owner owner) {
        run(() -> {
            CompletableFuture<Void> call = startAndTimeOut(owner, finishing(work), Mono.empty());

            delete(KEY);

            assertThat(call).failsWithin(PATIENCE).withThrowableThat().withCauseInstanceOf(LockLostException.class);
            awaitHistory("begin rollback");
        });
    }

    @ParameterizedTest
    @EnumSource
    void overdueWaitWarnsOnceAndGoesOn(Owner owner, CapturedOutput output) {
        run(() -> {
            CompletableFuture<Void> call = startAndTimeOut(owner, accounts.required(finishing(work)), soldOut());

            Await.until("the warning", () -> {
                deadlines.forEach(Runnable::run);
                return FlushedLog.read(output).contains(OVERDUE);
            });
            steps.resume("work");

            assertThat(call).failsWithin(PATIENCE).withThrowableThat().withMessageContaining("sold out");
            assertThat(history()).isEqualTo("begin work rollback");
            assertThat(FlushedLog.read(output)).containsOnlyOnce(OVERDUE).containsOnlyOnce("stopOnCancel");
        });
    }

    @Test
    void workThatRollsItsCallerBackDoesNotWaitForItself() {
        capturedDelay = Duration.ofSeconds(1);
        run(() -> {
            TransactionalOperator.create(steps).execute(status -> finishing(steps.rollback(status))
                    .then(Mono.never())).subscribe();

            awaitHistory("begin rollback");
        });
    }

    @Test
    void cancelledWorkThatCommitsItsCallerDoesNotWaitForItself() {
        run(() -> {
            TransactionalOperator.create(steps).execute(status -> finishing(work.then(steps.commit(status)))
                    .takeUntilOther(timeout.asMono()).then(Mono.never())).subscribe();
            steps.awaitStart("work");
            timeout.tryEmitEmpty();
            steps.resume("work");

            awaitHistory("begin work commit");
        });
    }

    @Test
    void rollbackWaitsForWorkThatBeginsDuringItsWait() {
        capturedDelay = Duration.ofSeconds(1);
        run(() -> {
            Sinks.Empty<Void> second = Sinks.empty();
            steps.pause("later");
            Mono<Void> job = Mono.when(finishing(work),
                    second.asMono().then(locks.withLock("other", options(), lock -> steps.step("later"))));
            startAndTimeOut(Owner.OUTSIDE_ANY_LOCK, startedWithoutAwaiting(job).then(Mono.never()), soldOut());
            second.tryEmitEmpty();
            steps.awaitStart("later");
            steps.resume("work");
            assertNoRollbackYet();
            steps.resume("later");

            awaitHistory("begin work later rollback");
        });
    }

    @Test
    void waitForCancelledWorkDoesNotCountAsAnOverdueRollback() {
        run(() -> {
            cancelDuring("work", accounts.lockedTransaction(finishing(work)));
            deadlines.forEach(Runnable::run);
            assertNoRollbackYet();
            steps.pause("rollback");
            steps.resume("work");
            steps.awaitStart("rollback");

            assertThat(Await.within(Duration.ofMillis(150), () -> locks.query(KEY).block(PATIENCE) == null)).isFalse();
            steps.resume("rollback");
        });
    }

    @Test
    void rollbackWaitsForTheRollbackOfACallThatItHasCancelled() {
        run(() -> {
            steps.pause("rollback");
            startAndTimeOut(Owner.UNDER_A_LOCK, accounts.requiresNew(work), soldOut());
            steps.awaitStart("rollback");
            assertNoRollbackYet();
            steps.resume("rollback");

            Await.until("both have ended", () -> steps.open() == 0);
        });
    }

    @Test
    void cancelledTransactionWaitsForANestedOneThatTheCancelHasNotReached() {
        run(() -> {
            cancelDuring("work",
                    accounts.lockedTransaction(startedWithoutAwaiting(accounts.requiresNew(work)).then(Mono.never())));
            assertNoRollbackYet();
            steps.resume("work");

            Await.until("both have ended", () -> steps.open() == 0);
            assertThat(history()).isEqualTo("begin begin2 work commit rollback");
        });
    }

    private void assertNoRollbackYet() {
        assertThat(Await.within(Duration.ofMillis(150), () -> history().contains("rollback"))).isFalse();
    }

    private void run(Runnable test) {
        run(runner(), test);
    }

    private void run(ApplicationContextRunner runner, Runnable test) {
        runner.run(context -> {
            locks = context.getBean(ReactiveRedisLocks.class);
            accounts = context.getBean(Accounts.class);
            steps.pause("work");
            try {
                test.run();
            } finally {
                unblocked.complete("done");
                steps.resume("work");
            }
        });
    }

    /** Runs the inner call in a transaction, and cancels it in favor of the fallback when its work has started. */
    private CompletableFuture<Void> startAndTimeOut(Owner owner, Mono<?> inner, Mono<Void> fallback) {
        CompletableFuture<Void> subscribed = new CompletableFuture<>();
        Mono<Void> body = Mono.when(inner, Mono.fromRunnable(() -> subscribed.complete(null)))
                .takeUntilOther(timeout.asMono()).then(fallback);
        CompletableFuture<Void> call = (switch (owner) {
            case UNDER_A_LOCK -> accounts.lockedTransaction(body);
            case OUTSIDE_ANY_LOCK -> accounts.required(body);
            case OPERATOR_UNDER_A_LOCK -> accounts.locked(TransactionalOperator.create(steps).transactional(body));
        }).toFuture();
        assertThat(subscribed).succeedsWithin(PATIENCE);
        steps.awaitStart("work");
        timeout.tryEmitEmpty();
        return call;
    }

    private LockOptions options() {
        return locks.defaults().finishOnCancel();
    }

    private <T> Mono<T> finishing(Mono<T> inner) {
        return locks.withLock(ITEM, options(), lock -> inner);
    }

    private Mono<Void> startedWithoutAwaiting(Mono<Void> job) {
        return Mono.deferContextual(context -> {
            jobs.add(job.contextWrite(context).subscribe());
            return Mono.empty();
        });
    }

    private String block() {
        work.subscribe();
        return unblocked.join();
    }

    private static Mono<Void> soldOut() {
        return Mono.error(new IllegalStateException("sold out"));
    }

    private void delete(String key) {
        locks.query(key).flatMap(owner -> locks.release(key, owner)).block(PATIENCE);
    }

    private String history() {
        return steps.history().replace(" release", "");
    }

    private void awaitHistory(String expected) {
        Await.until("the transaction has ended", () -> steps.history().matches(".*(commit|rollback).*"));
        assertThat(history()).isEqualTo(expected);
    }
}
