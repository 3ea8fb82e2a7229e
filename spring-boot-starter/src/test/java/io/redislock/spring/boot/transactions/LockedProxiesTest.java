package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.spring.boot.Locked;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;

import io.redislock.spring.boot.internal.locked.LockedMethods;
import io.redislock.testsupport.Await;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.support.AopUtils;
import org.springframework.context.annotation.Configuration;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** The lock holds on every kind of proxy, and against advice that is less well-behaved than a {@code Neighbor}. */
@Tag("slow")
@Tag("versions")
class LockedProxiesTest extends TransactionFixture {

    private static final MethodInterceptor DEFERRING = call -> Mono.defer(() -> proceed(call));

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void adviceThatIsLaterPutInFrontCannotSkipTheLock(boolean subclass) {
        runner(subclass ? Subclasses.class : DefaultOrder.class).withBean(LockedJob.class).run(context -> {
            Job job = context.getBean(Job.class);
            assertThat(AopUtils.isCglibProxy(job)).isEqualTo(subclass);
            ((Advised) job).addAdvice(0, DEFERRING);

            job.run(work).repeat(1).blockLast(Await.PATIENCE);

            assertThat(steps.history()).isEqualTo("begin work commit release begin2 work2 commit2 release");
        });
    }

    @Test
    void concurrentSubscriptionsToOneCallExcludeEachOther() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            ((Advised) accounts).addAdvice(0, DEFERRING);
            AtomicInteger counter = new AtomicInteger();
            Mono<Integer> increment = accounts.locked(Mono.fromSupplier(counter::get)
                    .delayElement(Duration.ofMillis(1)).doOnNext(read -> counter.set(read + 1)));

            Flux.range(0, 20).flatMap(n -> increment.subscribeOn(Schedulers.parallel())).blockLast(Await.PATIENCE);

            assertThat(counter).hasValue(20);
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void innerAdviceCannotRunTheMethodAfterTheRelease(boolean proceedsAtOnce) {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            ((Advised) accounts).addAdvice(
                    (MethodInterceptor) call -> Mono.just(proceedsAtOnce ? call.proceed() : DEFERRING.invoke(call)));

            Mono<?> escaped = (Mono<?>) accounts.locked(work.cast(Object.class)).block(Await.PATIENCE);

            assertThat(escaped.toFuture()).isCancelled();
            assertThat(steps.historyAtRelease()).isEqualTo("release");
        });
    }

    @Test
    void innerAdviceCanReuseThePublisherInALaterCall() {
        runner().run(context -> {
            Accounts accounts = context.getBean(Accounts.class);
            Map<Method, Mono<?>> cache = new ConcurrentHashMap<>();
            ((Advised) accounts).addAdvice(
                    (MethodInterceptor) call -> cache.computeIfAbsent(call.getMethod(), missing -> proceed(call)));

            accounts.locked(work).repeat(1).blockLast(Await.PATIENCE);

            assertThat(steps.history()).isEqualTo("work release work2 release");
        });
    }

    @Test
    void frozenProxyThatIsNoBeanFailsTheCallIfItHasOuterAdvice() {
        runner().run(context -> {
            ProxyFactory factory = new ProxyFactory(new LockedJob());
            factory.addAdvice(DEFERRING);
            factory.addAdvisor(context.getBean(LockedMethods.class));
            factory.setFrozen(true);

            assertThatThrownBy(() -> ((Job) factory.getProxy()).run(work).block(Await.PATIENCE))
                    .hasMessageContaining("outer advice may skip the lock");
            assertThat(steps.history()).isEmpty();
        });
    }

    private static Mono<?> proceed(MethodInvocation call) {
        try {
            return (Mono<?>) call.proceed();
        } catch (Throwable thrown) {
            return Mono.error(thrown);
        }
    }

    interface Job {

        Mono<Void> run(Mono<Void> work);
    }

    static class LockedJob implements Job {

        @Override
        @Locked("'account'")
        @Transactional
        public Mono<Void> run(Mono<Void> work) {
            return work;
        }
    }

    @Configuration(proxyBeanMethods = false)
    @EnableTransactionManagement(proxyTargetClass = true)
    static class Subclasses {
    }
}
