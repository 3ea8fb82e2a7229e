package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.support.FlushedLog;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import org.aopalliance.intercept.MethodInterceptor;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.aop.Advisor;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.support.NameMatchMethodPointcutAdvisor;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.Ordered;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.interceptor.MatchAlwaysTransactionAttributeSource;
import org.springframework.transaction.interceptor.TransactionInterceptor;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** The lock waits for the transactions begun inside it, however they are declared, and for no others. */
@ExtendWith(OutputCaptureExtension.class)
@Tag("slow")
@Tag("versions")
class TransactionKindsTest extends TransactionFixture {

    @Test
    void transactionOfACalledBeanIsAwaited() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            cancelDuring("commit", accounts.locked(accounts.required(work)));

            assertHeldDuring("commit", context);
            assertThat(steps.historyAtRelease()).isEqualTo("begin work commit release");
        });
    }

    @Test
    void transactionUnderWithLockIsAwaited() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            cancelDuring("commit", locks.withLock(KEY, lock -> accounts.required(work)));

            assertHeldDuring("commit", context);
            assertThat(steps.historyAtRelease()).isEqualTo("begin work commit release");
        });
    }

    @Test
    void transactionThatBlockingWorkSubscribesToIsAwaited() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            cancelDuring("commit", locks.withLockCallable(KEY, lock -> accounts.required(work).block()));

            assertHeldDuring("commit", context);
            assertThat(steps.historyAtRelease()).isEqualTo("begin work commit release");
        });
    }

    @Test
    void lockIsNotMovedAheadOfOtherAdvice() {
        NameMatchMethodPointcutAdvisor security = new NameMatchMethodPointcutAdvisor(
                (MethodInterceptor) call -> Mono.just("denied"));
        security.setMappedName("locked");
        security.setOrder(200);
        runner(TransactionsFirst.class).withBean("security", Advisor.class, () -> security,
                bean -> bean.setRole(BeanDefinition.ROLE_INFRASTRUCTURE)).run(context -> {
                    Accounts accounts = context.getBean(Accounts.class);

                    assertThat(accounts.locked(Mono.just("done")).block(Await.PATIENCE)).isEqualTo("denied");
                    assertThat(steps.history()).isEmpty();
                });
    }

    @Test
    void lockStaysOutsideTransactionAdviceOfAnyOrder() {
        runner(TransactionsFirst.class).run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            cancelDuring("commit", accounts.lockedTransaction(work));

            assertHeldDuring("commit", context);
            assertThat(steps.historyAtRelease()).isEqualTo("begin work commit release");
        });
    }

    @Test
    void proxyWithItsOwnTransactionAdviceIsAwaited() {
        runner().withBean(Repository.class, this::repository).run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            cancelDuring("commit", accounts.locked(context.getBean(Repository.class).save()));

            assertHeldDuring("commit", context);
            assertThat(steps.historyAtRelease()).isEqualTo("begin work commit release");
        });
    }

    @Test
    void beanInACircularReferenceIsAwaited() {
        runner().withAllowCircularReferences(true).withBean(Circular.class).run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            cancelDuring("commit", accounts.locked(context.getBean(Circular.class).save(work)));

            assertHeldDuring("commit", context);
            assertThat(steps.historyAtRelease()).isEqualTo("begin work commit release");
        });
    }

    @Test
    void joinedTransactionRollsBackOnce() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            steps.pause("rollback");
            cancelDuring("work", accounts.lockedTransaction(accounts.required(work)));

            assertHeldDuring("rollback", context);
            assertThat(steps.historyAtRelease()).isEqualTo("begin rollback release");
        });
    }

    @Test
    void cancellingOnlyAJoinedMethodLetsTheTransactionCommit() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            Sinks.Empty<Void> impatience = Sinks.empty();
            Mono<Void> abandoned = accounts.required(steps.step("joined")).takeUntilOther(impatience.asMono());
            steps.pause("joined");
            CompletableFuture<Void> call = accounts.lockedTransaction(abandoned.then(work)).toFuture();
            steps.awaitStart("joined");

            impatience.tryEmitEmpty();

            assertThat(call).succeedsWithin(Await.PATIENCE);
            assertThat(steps.historyAtRelease()).isEqualTo("begin work commit release");
        });
    }

    @ParameterizedTest
    @CsvSource({
        "work, rollback, begin begin2 rollback rollback2 release",
        "work, rollback2, begin begin2 rollback rollback2 release",
        "commit, commit, begin begin2 work commit rollback release"
    })
    void requiresNewUnwindsFromTheInsideOut(String step, String pending, String history) {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            steps.pause(pending);
            cancelDuring(step, accounts.lockedTransaction(accounts.requiresNew(work)));

            assertHeldDuring(pending, context);
            assertThat(steps.historyAtRelease()).isEqualTo(history);
        });
    }

    @Test
    void requiresNewThatHasNotBegunIsNotAwaited() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            cancelDuring("begin2", accounts.lockedTransaction(accounts.requiresNew(work)));
            assertThat(steps.historyAtRelease()).isEqualTo("begin rollback release");

            steps.resume("begin2");

            Await.until("both have ended", () -> steps.open() == 0);
            assertThat(steps.history()).isEqualTo("begin rollback release begin2 rollback2");
        });
    }

    @Test
    void savepointRollsBackBeforeItsTransaction() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            steps.pause("rollback");
            cancelDuring("work", accounts.lockedTransaction(accounts.nested(work)));

            assertHeldDuring("rollback", context);
            assertThat(steps.historyAtRelease()).isEqualTo("begin begin2 rollback rollback2 release");
        });
    }

    @Test
    void resubscribedTransactionIsStillCancelled() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            steps.fail("work");
            cancelDuring("work2", accounts.locked(accounts.required(work).retry(1)));

            assertThat(steps.historyAtRelease()).isEqualTo("begin rollback begin2 rollback2 release");
        });
    }

    @Test
    void streamKeepsBackpressureAndRollsBackWhenCutShort() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            AtomicInteger produced = new AtomicInteger();
            Flux<Integer> rows = Flux.range(1, 1000).doOnNext(produced::set);

            assertThat(accounts.lockedStream(rows).take(2).collectList().block(Await.PATIENCE)).containsExactly(1, 2);
            assertThat(steps.historyAtRelease()).isEqualTo("begin rollback release");
            assertThat(produced).hasValue(2);
        });
    }

    @Test
    void enclosingTransactionKeepsTheLockUntilItsCommit(CapturedOutput output) {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            accounts.required(accounts.lockedTransaction(work)).repeat(1).blockLast(Await.PATIENCE);

            assertThat(steps.history()).isEqualTo("begin work commit release begin2 work2 commit2 release");
            assertThat(FlushedLog.read(output)).doesNotContain("is acquired inside");
        });
    }

    @Test
    void transactionWithoutALockIsCancelledAsUsual() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            cancelDuring("begin", accounts.required(work));
            steps.resume("begin");

            assertThat(steps.history()).isEmpty();
        });
    }

    @Test
    void applicationWithoutTransactionManagementOnlyLocks() {
        runner(Object.class).run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            accounts.lockedTransaction(work).block(Await.PATIENCE);

            assertThat(steps.historyAtRelease()).isEqualTo("work release");
        });
    }

    /** Built the way Spring Data builds its repositories. */
    private Repository repository() {
        Repository target = () -> work;
        ProxyFactory proxy = new ProxyFactory(target);
        proxy.addAdvice(new TransactionInterceptor(steps, new MatchAlwaysTransactionAttributeSource()));
        return (Repository) proxy.getProxy();
    }

    interface Repository {

        Mono<Void> save();
    }

    static class Circular {

        @Autowired
        @Nullable Circular self;

        @Transactional
        public <T> Mono<T> save(Mono<T> work) {
            return work;
        }
    }

    @Configuration(proxyBeanMethods = false)
    @EnableTransactionManagement(order = Ordered.HIGHEST_PRECEDENCE)
    static class TransactionsFirst {
    }
}
