package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import reactor.core.publisher.Mono;

/** A database that stops answering keeps a lock beyond one expiry only if it may still commit, and never silently. */
@ExtendWith(OutputCaptureExtension.class)
@Tag("slow")
@Tag("versions")
class SilentDatabaseTest extends DeadlineFixture {

    private static final String ABANDONED = "has not rolled back within 77000 ms";

    @Test
    void cancelledTransactionIsAbandonedAndRollsBackLater(CapturedOutput output) {
        runner().run(context -> {
            steps.pause("rollback");
            cancelDuring("work", context.getBean(Accounts.class).neverRolledBack(work));

            expireUntilReleased();
            steps.resume("rollback");

            Await.until("the rollback", () -> steps.history().contains("rollback"));
            assertThat(steps.history()).isEqualTo("begin release rollback");
            assertThat(FlushedLog.read(output)).containsOnlyOnce(ABANDONED).contains("Accounts.neverRolledBack");
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void rollbackAfterAnUncheckedExceptionIsAbandoned(boolean callerLeaves, CapturedOutput output) {
        runner().run(context -> {
            steps.fail("work");
            steps.pause("rollback");
            CompletableFuture<Void> call = context.getBean(Accounts.class).lockedTransaction(work).toFuture();
            steps.awaitStart("rollback");
            if (callerLeaves) {
                call.cancel(false);
            }

            expireUntilReleased();

            assertThat(FlushedLog.read(output)).containsOnlyOnce(ABANDONED);
            if (!callerLeaves) {
                assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat().withMessageContaining("work failed");
            }
        });
    }

    @Test
    void commitAfterACheckedExceptionKeepsTheLockAndWarns(CapturedOutput output) {
        runner().run(context -> {
            Mono<Void> timingOut = Mono.<Void>never().timeout(Duration.ofMillis(1));
            cancelDuring("commit", context.getBean(Accounts.class).lockedTransaction(timingOut));

            deadlines.forEach(Runnable::run);

            assertThat(FlushedLog.read(output)).containsOnlyOnce("has not committed within").doesNotContain(ABANDONED);
            assertHeldDuring("commit", context);
            assertThat(steps.historyAtRelease()).isEqualTo("begin commit release");
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void silentInnerRollbackFailsTheEnclosingTransaction(boolean savepoint) {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            steps.fail("work");
            steps.pause("rollback");
            Mono<Void> inner = savepoint ? accounts.nested(work) : accounts.requiresNew(work);
            CompletableFuture<Void> call = accounts.lockedTransaction(inner.onErrorComplete().then(work)).toFuture();

            expireUntilReleased();
            steps.resume("rollback");

            assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat().withMessageContaining("work failed");
            Await.until("both have ended", () -> steps.open() == 0);
            assertThat(steps.history()).isEqualTo("begin begin2 release rollback rollback2");
        });
    }

    @Test
    void innerCommitKeepsTheLockOfAnAbandonedTransaction() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            cancelDuring("commit", accounts.lockedTransaction(accounts.requiresNew(work)));

            Await.until("both deadlines are set", () -> deadlines.size() == 2);
            deadlines.forEach(Runnable::run);

            assertHeldDuring("commit", context);
            assertThat(steps.historyAtRelease()).startsWith("begin begin2 work commit");
        });
    }

    @Test
    void slowBodyHasNoDeadlineAndAFinishedTransactionLeavesNone(CapturedOutput output) {
        runner().run(context -> {
            steps.pause("work");
            context.getBean(Accounts.class).lockedTransaction(work).subscribe();
            steps.awaitStart("work");
            assertThat(deadlines).isEmpty();

            steps.resume("work");

            assertThat(steps.historyAtRelease()).isEqualTo("begin work commit release");
            deadlines.forEach(Runnable::run);
            assertThat(FlushedLog.read(output)).doesNotContain("77000 ms");
        });
    }

    private void expireUntilReleased() {
        Await.until("the lock is released", () -> {
            deadlines.forEach(Runnable::run);
            return steps.history().contains("release");
        });
    }
}
