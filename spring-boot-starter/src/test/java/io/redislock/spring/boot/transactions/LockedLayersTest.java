package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.spring.boot.Locked;
import java.lang.reflect.Proxy;

import io.redislock.LockNotAcquiredException;
import io.redislock.testsupport.Await;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.reactivestreams.Publisher;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.framework.autoproxy.DefaultAdvisorAutoProxyCreator;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Primary;
import org.springframework.transaction.annotation.Transactional;
import reactor.core.publisher.Mono;

/** However many proxies a call passes, it acquires its lock once, around its transaction. */
@Tag("slow")
@Tag("versions")
class LockedLayersTest extends TransactionFixture {

    @Test
    void interfaceProxyOverASubclassProxyLocks() {
        runner().withBean(Job.class, () -> {
            ProxyFactory subclass = new ProxyFactory(new PlainJob());
            subclass.setProxyTargetClass(true);
            return (Job) subclass.getProxy();
        }).run(context -> {
            assertThat(AopUtils.isJdkDynamicProxy(context.getBean(Job.class))).isTrue();
            assertLocksOnce(context.getBean(Job.class));
        });
    }

    @Test
    void secondAutoProxyCreatorDoesNotLockAgain() {
        runner().withBean(PlainJob.class).withBean(DefaultAdvisorAutoProxyCreator.class)
                .run(context -> assertLocksOnce(context.getBean(Job.class)));
    }

    @Test
    void proxyThatFindsALockedBeanOnEachCallDoesNotLockAgain() {
        routed().run(context -> assertLocksOnce(context.getBean(Job.class)));
    }

    @Test
    void methodBehindTwoProxiesDoesNotBecomeReentrant() {
        routed().run(context -> {
            Job job = context.getBean(Job.class);

            assertThatThrownBy(() -> job.run(job.run(work)).block(Await.PATIENCE))
                    .isInstanceOf(LockNotAcquiredException.class);
        });
    }

    @Test
    void monoMayImplementAMethodThatReturnsAPublisher() {
        runner().withBean(Narrowing.class).run(context -> {
            Mono.fromDirect(context.getBean(Wide.class).run(work)).block(Await.PATIENCE);

            assertThat(steps.historyAtRelease()).isEqualTo("begin work commit release");
        });
    }

    private ApplicationContextRunner routed() {
        return runner().withBean("plain", PlainJob.class).withUserConfiguration(Routing.class);
    }

    private void assertLocksOnce(Job job) {
        job.run(work).block(Await.PATIENCE);

        assertThat(steps.historyAtRelease()).isEqualTo("begin work commit release");
    }

    interface Job {

        @Locked(value = "'account'", waitAtMost = "0s")
        @Transactional
        Mono<Void> run(Mono<Void> work);
    }

    static class PlainJob implements Job {

        @Override
        public Mono<Void> run(Mono<Void> work) {
            return work;
        }
    }

    @Configuration(proxyBeanMethods = false)
    static class Routing {

        /** As a repository calls the bean that implements one of its fragments. */
        @Bean
        @Primary
        Job routing(BeanFactory beans) {
            return (Job) Proxy.newProxyInstance(Job.class.getClassLoader(), new Class<?>[] {Job.class},
                    (proxy, method, arguments) -> method.invoke(beans.getBean("plain"), arguments));
        }
    }

    interface Wide {

        Publisher<Void> run(Mono<Void> work);
    }

    static class Narrowing implements Wide {

        @Override
        @Locked("'account'")
        @Transactional
        public Mono<Void> run(Mono<Void> work) {
            return work;
        }
    }
}
