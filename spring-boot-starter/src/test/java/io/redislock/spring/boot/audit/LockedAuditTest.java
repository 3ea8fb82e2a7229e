package io.redislock.spring.boot.audit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.mockito.Mockito.mock;

import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.Locked;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.reflect.Proxy;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.framework.autoproxy.AbstractAutoProxyCreator;
import org.springframework.aop.framework.autoproxy.target.LazyInitTargetSourceCreator;
import org.springframework.beans.BeanUtils;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.FactoryBean;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.annotation.Lazy;
import org.springframework.context.annotation.Scope;
import org.springframework.context.annotation.ScopedProxyMode;
import org.springframework.core.Ordered;
import org.springframework.core.OverridingClassLoader;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.annotation.ScheduledAnnotationBeanPostProcessor;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** A bean whose method would run unlocked is refused, and one that locks is not. */
public class LockedAuditTest {

    private final ApplicationContextRunner runner = Contexts.on(RedisServer.shared())
            .withPropertyValues("redislock.key-prefix=" + UUID.randomUUID());

    @ParameterizedTest
    @ValueSource(classes = {Twice.class, TwiceInOneAnnotation.class})
    void twoLockAnnotationsOnOneMethodAreRejected(Class<?> job) {
        assertRejected(runner.withBean("job", job), job.getSimpleName() + ".run", "2 lock annotations", "keys");
    }

    @ParameterizedTest
    @ValueSource(classes = {OfTwoInterfaces.class, OfClassAndInterface.class})
    void differentLocksFromUnrelatedSupertypesAreRejected(Class<?> job) {
        assertRejected(runner.withBean("job", job), "StockJob.run", "different lock", "keys");
    }

    @ParameterizedTest
    @ValueSource(classes = {Deciding.class, ScopedDeciding.class, Agreeing.class})
    void supertypesMayAgreeOrBeOverridden(Class<?> job) {
        assertLocks(runner.withUserConfiguration(job));
    }

    @Test
    void scheduledMethodInACircularReferenceIsRejected() {
        assertRejected(scheduling().withBean("job", CircularScheduled.class), "circular reference", "@Lazy");
    }

    @Test
    void scheduledMethodOfABeanThatRefersToItselfLazilyLocks() {
        scheduling().withBean("job", LazilyCircular.class).run(context ->
                assertThat(context.getBean(LazilyCircular.class).firstRun().block(Await.PATIENCE)).isTrue());
    }

    @Test
    void beanWithAnUnreadableAnnotationStarts() throws ClassNotFoundException {
        ClassLoader incomplete = new OverridingClassLoader(getClass().getClassLoader()) {
            @Override
            protected boolean isEligibleForOverriding(String name) {
                return name.startsWith(LockedAuditTest.class.getName());
            }

            @Override
            public Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
                if (name.equals(Missing.class.getName())) {
                    throw new ClassNotFoundException(name);
                }
                return super.loadClass(name, resolve);
            }
        };
        Object unreadable = BeanUtils.instantiateClass(incomplete.loadClass(Unreadable.class.getName()));

        withSingleton(() -> unreadable).run(context -> assertThat(context).hasNotFailed());
    }

    @Test
    void lockAnnotationOnAClassIsRejected() {
        assertRejected(runner.withBean("job", OnClass.class), "OnClass", "on the class", "each method");
    }

    @Test
    void springProxyOfTheApplicationsOwnIsRejected() {
        assertRejected(runner.withBean("job", Job.class, () -> (Job) new ProxyFactory(new LockedJob()).getProxy()),
                "LockedJob.run", "behind a proxy", "on the interface");
    }

    @Test
    void plainProxyOfTheApplicationsOwnIsRejected() {
        assertRejected(runner.withBean("job", Job.class, () -> plainProxy(new LockedJob())), "behind a proxy");
    }

    @Test
    void wrapperThatHidesTheBeanFromTheAutoProxyCreatorIsRejected() {
        assertRejected(runner.withBean("job", LockedJob.class).withBean(BeanPostProcessor.class,
                () -> new BeanPostProcessor() {
                    @Override
                    public Object postProcessBeforeInitialization(Object bean, String name) {
                        return bean instanceof Job job ? (Job) job::run : bean;
                    }
                }), "behind a proxy or wrapper");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void wrapperAroundTheLockingProxyLocks(boolean proxy) {
        assertLocks(runner.withBean("job", PlainJob.class).withBean(BeanPostProcessor.class,
                () -> new BeanPostProcessor() {
                    @Override
                    public Object postProcessAfterInitialization(Object bean, String name) {
                        if (bean instanceof AnnotatedJob job) {
                            return proxy ? plainProxy(job) : (AnnotatedJob) job::run;
                        }
                        return bean;
                    }
                }));
    }

    @Test
    void laterProxyOfTheBareObjectIsRejected() {
        assertRejected(runner.withBean("job", LockedJob.class).withBean(BeanPostProcessor.class,
                () -> new BeanPostProcessor() {
                    @Override
                    public Object postProcessAfterInitialization(Object bean, String name) {
                        return bean instanceof Job
                                ? new ProxyFactory(AopProxyUtils.getSingletonTarget(bean)).getProxy() : bean;
                    }
                }), "behind a proxy");
    }

    @Test
    void readyMadeSingletonIsRejected() {
        assertRejected(withSingleton(LockedJob::new), "LockedJob.run", "ready-made singleton", "ordinary bean");
    }

    @Test
    void readyMadeMockIsAccepted() {
        withSingleton(() -> mock(LockedJob.class)).run(context -> assertThat(context).hasNotFailed());
    }

    @Test
    void nothingIsRejectedWhileLocksAreDisabled() {
        withSingleton(LockedJob::new).withBean(Twice.class).withPropertyValues("redislock.enabled=false")
                .run(context -> assertThat(context).hasNotFailed());
    }

    @ParameterizedTest
    @ValueSource(classes = {LockedJob.class, JobFactory.class})
    void dependencyOfAPostProcessorIsRejected(Class<?> job) {
        assertRejected(runner.withBean("job", job).withBean(Early.class), "BeanPostProcessor", "ObjectProvider");
    }

    @ParameterizedTest
    @ValueSource(classes = {JobFactory.class, Circular.class, Scoped.class, ScopedByInterface.class, Overloaded.class})
    void beanThatSpringProxiesLocks(Class<?> job) {
        assertLocks(runner.withAllowCircularReferences(true).withUserConfiguration(job));
    }

    @Test
    void bareTargetOfALazyProxyIsAccepted() {
        assertLocks(runner.withBean("job", LockedJob.class, LockedJob::new, bean -> bean.setLazyInit(true))
                .withInitializer(context -> context.getBeanFactory().addBeanPostProcessor(new LazyTargets(
                        context.getBeanFactory()))));
    }

    @Test
    void prototypeIsRejectedWhenItIsCreated() {
        runner.withBean("job", Job.class, () -> plainProxy(new LockedJob()), bean -> bean.setScope("prototype"))
                .run(context -> assertThatThrownBy(() -> context.getBean("job")).hasMessageContaining("behind a"));
    }

    @Test
    void finalMethodOfAScopedProxyIsRejected() {
        runner.withUserConfiguration(ScopedFinal.class)
                .run(context -> assertThat(context).getFailure().hasStackTraceContaining("cannot override"));
    }

    private ApplicationContextRunner scheduling() {
        return runner.withAllowCircularReferences(true).withBean(ScheduledAnnotationBeanPostProcessor.class)
                .withPropertyValues("spring.aop.proxy-target-class=true")
                .withConfiguration(AutoConfigurations.of(AopAutoConfiguration.class));
    }

    private ApplicationContextRunner withSingleton(Supplier<Object> job) {
        return runner.withInitializer(context -> context.getBeanFactory().registerSingleton("job", job.get()));
    }

    private static void assertRejected(ApplicationContextRunner application, String... words) {
        application.run(context ->
                assertThat(context).getFailure().hasMessageContaining("the bean 'job'").hasMessageContainingAll(words));
    }

    private static void assertLocks(ApplicationContextRunner application) {
        application.run(context -> assertThat(context.getBean(Job.class).run().block(Await.PATIENCE)).isTrue());
    }

    private static Job plainProxy(Job target) {
        return (Job) Proxy.newProxyInstance(Job.class.getClassLoader(), new Class<?>[] {Job.class},
                (proxy, method, arguments) -> method.invoke(target, arguments));
    }

    interface Job {

        /** Whether it runs under a lock. */
        Mono<Boolean> run();
    }

    static class LockedJob implements Job {

        @Override
        @Locked("'job'")
        public Mono<Boolean> run() {
            return RedisLock.current().hasElement();
        }
    }

    interface AnnotatedJob extends Job {

        @Override
        @Locked("'job'")
        Mono<Boolean> run();
    }

    static class PlainJob implements AnnotatedJob {

        @Override
        public Mono<Boolean> run() {
            return RedisLock.current().hasElement();
        }
    }

    @Retention(RetentionPolicy.RUNTIME)
    @Locked("'orders'")
    public @interface LocksOrders {
    }

    @Retention(RetentionPolicy.RUNTIME)
    @Locked("'stock'")
    @interface LocksStock {
    }

    static class Twice {

        @LocksOrders
        @LocksStock
        Mono<Void> run() {
            return Mono.empty();
        }
    }

    @Retention(RetentionPolicy.RUNTIME)
    @LocksOrders
    @LocksStock
    @interface LocksBoth {
    }

    static class TwiceInOneAnnotation {

        @LocksBoth
        Mono<Void> run() {
            return Mono.empty();
        }
    }

    interface StockJob {

        @LocksStock
        Mono<Boolean> run();
    }

    static class OfTwoInterfaces extends PlainJob implements StockJob {
    }

    static class OfClassAndInterface extends LockedJob implements StockJob {
    }

    static class Deciding extends OfTwoInterfaces {

        @Override
        @Locked(keys = {"'job'", "'stock'"})
        public Mono<Boolean> run() {
            return super.run();
        }
    }

    @Scope(value = "prototype", proxyMode = ScopedProxyMode.INTERFACES)
    static class ScopedDeciding extends Deciding {
    }

    static class Agreeing extends LockedJob implements AnnotatedJob {
    }

    static class ScheduledJob implements Job {

        private final Sinks.One<Boolean> locked = Sinks.one();

        @Override
        @Locked("'job'")
        @Scheduled(fixedRate = 1, timeUnit = TimeUnit.HOURS)
        public Mono<Boolean> run() {
            return RedisLock.current().hasElement().doOnNext(locked::tryEmitValue);
        }

        public Mono<Boolean> firstRun() {
            return locked.asMono();
        }
    }

    static class CircularScheduled extends ScheduledJob {

        @Autowired
        Job self;
    }

    static class LazilyCircular extends ScheduledJob {

        @Autowired
        @Lazy
        Job self;
    }

    enum Missing { VALUE }

    @Retention(RetentionPolicy.RUNTIME)
    @interface OfAnotherLibrary {

        Missing value();
    }

    static class Unreadable {

        @OfAnotherLibrary(Missing.VALUE)
        void run() {
        }
    }

    @LocksOrders
    static class OnClass {
    }

    static class JobFactory implements FactoryBean<LockedJob> {

        @Override
        public LockedJob getObject() {
            return new LockedJob();
        }

        @Override
        public Class<?> getObjectType() {
            return LockedJob.class;
        }
    }

    record Early(Job job) implements BeanPostProcessor, Ordered {

        @Override
        public int getOrder() {
            return 0;
        }
    }

    static class Circular extends LockedJob {

        @Autowired
        Job self;
    }

    @Scope(value = "prototype", proxyMode = ScopedProxyMode.TARGET_CLASS)
    static class Scoped extends LockedJob {
    }

    @Scope(value = "prototype", proxyMode = ScopedProxyMode.INTERFACES)
    static class ScopedByInterface extends LockedJob {
    }

    @Scope(value = "prototype", proxyMode = ScopedProxyMode.TARGET_CLASS)
    static class ScopedFinal {

        @Locked("'job'")
        final Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class Overloaded extends LockedJob {

        Mono<Boolean> run(String unlocked) {
            return Mono.just(false);
        }
    }

    /** Makes the auto-proxy creator create the targets of lazy beans on their first call. */
    record LazyTargets(BeanFactory beans) implements BeanPostProcessor {

        @Override
        public Object postProcessAfterInitialization(Object bean, String name) {
            if (bean instanceof AbstractAutoProxyCreator creator) {
                LazyInitTargetSourceCreator targets = new LazyInitTargetSourceCreator();
                targets.setBeanFactory(beans);
                creator.setCustomTargetSourceCreators((type, target) ->
                        type == LockedJob.class ? targets.getTargetSource(type, target) : null);
            }
            return bean;
        }
    }
}
