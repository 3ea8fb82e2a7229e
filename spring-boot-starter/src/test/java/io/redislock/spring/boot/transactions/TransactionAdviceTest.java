package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.support.FlushedLog;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.List;

import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.aop.Pointcut;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.support.DefaultPointcutAdvisor;
import org.springframework.aop.support.DynamicMethodMatcherPointcut;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.interceptor.MatchAlwaysTransactionAttributeSource;
import org.springframework.transaction.interceptor.TransactionInterceptor;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;
import org.springframework.transaction.support.DefaultTransactionStatus;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import reactor.core.publisher.Mono;

/** Guarding reactive transactions does not show in the application's own transaction advice. */
@ExtendWith(OutputCaptureExtension.class)
@Tag("slow")
@Tag("versions")
class TransactionAdviceTest extends TransactionFixture {

    @Test
    void proxyStillListsItsTransactionAdvice() {
        runner().run(context -> assertThat(((Advised) context.getBean(Accounts.class))
                .indexOf(context.getBean(TransactionInterceptor.class))).isNotNegative());
    }

    @Test
    void blockingAdviceGetsSpringsOwnInvocation() {
        Cloning advice = new Cloning(new Blocking());
        runner().withBean(Runnable.class, () -> proxy(() -> { }, Runnable.class, Pointcut.TRUE, advice))
                .run(context -> context.getBean(Runnable.class).run());

        assertThat(advice.seen).singleElement().asString().startsWith("org.springframework.aop");
    }

    @Test
    void reactiveAdviceThatClonesItsInvocationIsGuarded() {
        assertGuarded(Pointcut.TRUE, new Cloning(steps));
    }

    @Test
    void adviceThatDependsOnTheArgumentsIsGuarded() {
        assertGuarded(new DynamicMethodMatcherPointcut() {
            @Override
            public boolean matches(Method method, Class<?> type, Object... arguments) {
                return true;
            }
        }, new TransactionInterceptor(steps, new MatchAlwaysTransactionAttributeSource()));
    }

    @Test
    void blockingTransactionOfALockedMethodFailsTheCallUnlessItIsIntended(CapturedOutput output) {
        Contexts.on(RedisServer.shared()).withPropertyValues("redislock.key-prefix=" + prefix)
                .withUserConfiguration(DefaultOrder.class).withBean(Blocking.class).withBean(Accounts.class)
                .withBean(Eager.class).run(context -> {
                    Accounts accounts = context.getBean(Accounts.class);
                    assertThat(accounts.required(Mono.just(1)).block(Await.PATIENCE)).isOne();
                    assertThat(context.getBean(Eager.class).save().block(Await.PATIENCE)).isTrue();
                    assertThat(FlushedLog.read(output)).doesNotContain("@Locked");

                    assertThatThrownBy(() -> accounts.lockedTransaction(work).block(Await.PATIENCE))
                            .hasMessageContainingAll("its transaction manager blocks", "Accounts.lockedTransaction",
                                    "withLockCallable", "BlockingLocks", "\"blocking-transaction\"");
                    assertThat(steps.history()).doesNotContain("work");
                });
    }

    @Test
    void reactiveTransactionOfALockedMethodIsNotReported(CapturedOutput output) {
        runner().run(context -> context.getBean(Accounts.class).lockedTransaction(work).block(Await.PATIENCE));

        assertThat(FlushedLog.read(output)).doesNotContain("@Locked");
    }

    private void assertGuarded(Pointcut methods, TransactionInterceptor advice) {
        runner().withBean(Store.class, () -> proxy(() -> work, Store.class, methods, advice)).run(context -> {
            cancelDuring("commit", context.getBean(Accounts.class).locked(context.getBean(Store.class).save()));

            assertHeldDuring("commit", context);
            assertThat(steps.historyAtRelease()).isEqualTo("begin work commit release");
        });
    }

    private static <T> T proxy(T target, Class<T> type, Pointcut methods, TransactionInterceptor advice) {
        ProxyFactory proxy = new ProxyFactory(target);
        proxy.addAdvisor(new DefaultPointcutAdvisor(methods, advice));
        return type.cast(proxy.getProxy());
    }

    static class Eager {

        @Transactional
        @Locked(value = "'eager'", suppressWarnings = "blocking-transaction")
        public Mono<Boolean> save() {
            return Mono.just(TransactionSynchronizationManager.isActualTransactionActive());
        }
    }

    interface Store {

        Mono<Void> save();
    }

    /** As advice does that retries a transaction. */
    static class Cloning extends TransactionInterceptor {

        final List<String> seen = new ArrayList<>();

        Cloning(TransactionManager manager) {
            super(manager, new MatchAlwaysTransactionAttributeSource());
        }

        @Override
        public @Nullable Object invoke(MethodInvocation invocation) throws Throwable {
            seen.add(invocation.getClass().getName());
            return super.invoke(((ProxyMethodInvocation) invocation).invocableClone());
        }
    }

    /** Binds its transactions to the thread, as the managers of JDBC and JPA do. */
    static class Blocking extends AbstractPlatformTransactionManager {

        @Override
        protected Object doGetTransaction() {
            return new Object();
        }

        @Override
        protected void doBegin(Object transaction, TransactionDefinition definition) {
        }

        @Override
        protected void doCommit(DefaultTransactionStatus status) {
        }

        @Override
        protected void doRollback(DefaultTransactionStatus status) {
        }
    }
}
