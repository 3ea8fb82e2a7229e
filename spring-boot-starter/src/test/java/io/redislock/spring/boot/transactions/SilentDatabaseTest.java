package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.EngineClockAndStatus;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.testsupport.Await;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/** A database that stops answering keeps a lock beyond one expiry only if it may still commit, and never silently. */
@ExtendWith(OutputCaptureExtension.class)
class SilentDatabaseTest extends TransactionFixture {

    private static final Duration EXPIRY = Duration.ofSeconds(77);
    private static final String ABANDONED = "has not begun or rolled back within 77000 ms";

    private final Queue<Runnable> deadlines = new ConcurrentLinkedQueue<>();

    /** Redis needs real time, so only the work's timers of exactly one expiry are left to the test. */
    private final TimeSource capturing = new TimeSource() {
        @Override
        public long nanoTime() {
            return System.nanoTime();
        }

        @Override
        public long wallMillis() {
            return System.currentTimeMillis();
        }

        @Override
        public Scheduler timerScheduler() {
            return Schedulers.parallel();
        }

        @Override
        public Disposable schedule(Runnable task, Duration in) {
            if (!in.equals(EXPIRY)) {
                return TimeSource.super.schedule(task, in);
            }
            FutureTask<Void> deadline = new FutureTask<>(task, null);
            deadlines.add(deadline);
            return () -> deadline.cancel(false);
        }
    };

    @Override
    ApplicationContextRunner runner() {
        return super.runner().withPropertyValues("redislock.expiry=" + EXPIRY)
                .withInitializer(context -> context.getBeanFactory().addBeanPostProcessor(new BeanPostProcessor() {
                    @Override
                    public Object postProcessAfterInitialization(Object bean, String name) {
                        return bean instanceof ReactiveRedisLocks locks ? capturingDeadlines(locks) : bean;
                    }
                }));
    }

    private Object capturingDeadlines(ReactiveRedisLocks locks) {
        Class<?>[] types = {ReactiveRedisLocks.class};
        return Proxy.newProxyInstance(getClass().getClassLoader(), types, (proxy, method, arguments) -> {
            if (method.getName().startsWith("withLock")) {
                return InvocationHandler.invokeDefault(proxy, method, arguments);
            }
            Object result = method.invoke(locks, arguments);
            return !method.getName().equals("acquireOrFail") ? result : Mono.deferContextual(context ->
                    ((Mono<?>) result).doOnNext(lock -> CallContext.of(context).acquiringScope()
                            .setClockAndShutdownCheck(EngineClockAndStatus.withoutEngine(capturing, () -> false),
                                    false)));
        });
    }

    @ParameterizedTest
    @CsvSource({"begin, begin, release begin rollback", "work, rollback, begin release rollback"})
    void cancelledTransactionIsAbandonedAndRollsBackLater(
            String step, String silent, String history, CapturedOutput output) {
        runner().run(context -> {
            steps.pause(silent);
            cancelDuring(step, context.getBean(Accounts.class).neverRolledBack(work));

            expireUntilReleased();
            steps.resume(silent);

            Await.until("the rollback", () -> steps.history().contains("rollback"));
            assertThat(steps.history()).isEqualTo(history);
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
