package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.testsupport.Await;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;

/** Several keys, a read lock and a joined lease cover a transaction as the ordinary lock does. */
@ExtendWith(OutputCaptureExtension.class)
@Tag("slow")
@Tag("versions")
class TransactionLockKindsTest extends TransactionFixture {

    private static final String WARNING = "which commits after the lock";

    @ParameterizedTest
    @ValueSource(strings = {"keys", "readLock", "reentrant", "usingWhen"})
    void cancelWaitsForTheRollback(String kind) {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            steps.pause("rollback");
            cancelDuring("work", switch (kind) {
                case "keys" -> accounts.twoKeys(work);
                case "readLock" -> accounts.reading(work);
                case "usingWhen" -> RedisLock.usingWhen(context.getBean(ReactiveRedisLocks.class).acquireOrFail(KEY),
                        lock -> accounts.required(work));
                default -> accounts.locked(accounts.reentrant(KEY, work));
            });

            assertHeldDuring("rollback", context);
            assertThat(steps.historyAtRelease()).startsWith("begin rollback release");
        });
    }

    @Test
    void reentrantCallInsideATransactionIsKeptIfItAcquires(CapturedOutput output) {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);

            accounts.twoKeys(accounts.reentrant("ledger", work)).block(Await.PATIENCE);
            assertThat(steps.history()).isEqualTo("begin work commit release release");

            accounts.twoKeys(accounts.reentrant("other", work)).block(Await.PATIENCE);
            assertThat(steps.history()).endsWith("begin2 work2 commit2 release release release");
            assertThat(FlushedLog.read(output)).doesNotContain(WARNING);
        });
    }
}
