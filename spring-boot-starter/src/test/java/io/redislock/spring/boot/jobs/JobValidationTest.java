package io.redislock.spring.boot.jobs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.mockito.Mockito.spy;

import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.test.InMemoryLocks;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.data.projection.DefaultMethodInvokingMethodInterceptor;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import reactor.core.publisher.Mono;

/** What the startup refuses and accepts, and what its messages say. */
class JobValidationTest {

    private static final String NIGHTLY = "0 0 3 * * *";

    private final ApplicationContextRunner runner = new ApplicationContextRunner()
            .withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration.class))
            .withBean(InMemoryLocks.class, InMemoryLocks::new).withUserConfiguration(Scheduling.class);

    @Test
    void invalidAnnotationOfAJobIsNamed() {
        assertRefused(runner.withBean(Mistyped.class), "atLeast = \"12 hrs\" is invalid");
    }

    @Test
    void twoJobsWithOneKeyAndCronAreRefused() {
        assertRefused(runner.withBean("one", Plain.class).withBean("other", Plain.class), "and the same cron");
    }

    @Test
    void cronThatCannotBeReadIsRefused() {
        assertRefused(runner.withBean(Computed.class), "not as #{expressions}");
    }

    @Test
    @ExtendWith(OutputCaptureExtension.class)
    void cronThatAnExpressionMaySwitchOffDrawsAWarning(CapturedOutput output) {
        runner.withBean(Switched.class).run(context -> assertThat(context).hasNotFailed());

        assertThat(FlushedLog.read(output)).containsOnlyOnce("Switched.run: this cron job cannot claim its ticks");
    }

    @ParameterizedTest
    @ValueSource(classes = {AlsoAtStartup.class, AlsoAtStartupWithHold.class})
    void cronBesideAnotherTriggerIsRefused(Class<?> job) {
        assertRefused(runner.withBean(job), "@Scheduled(initialDelay = 0) and the same @Locked, which returns run()");
    }

    @ParameterizedTest
    @ValueSource(classes = {Advised.class, Dated.class})
    void starts(Class<?> job) {
        runner.withBean(job).run(context -> assertThat(context).hasNotFailed());
    }

    @Test
    void furtherProxyIsRefusedOnlyIfItDefersTheCall() {
        assertRefused(behindProxy(call -> Mono.fromCallable(() -> "later")), "defers the scheduler's call");
        behindProxy(MethodInvocation::proceed).run(context -> assertThat(context).hasNotFailed());
    }

    private ApplicationContextRunner behindProxy(MethodInterceptor advice) {
        return runner.withBean(Plain.class).withBean(BeanPostProcessor.class, () -> new BeanPostProcessor() {
            @Override
            public Object postProcessAfterInitialization(Object bean, String name) {
                if (!(bean instanceof Plain)) {
                    return bean;
                }
                ProxyFactory proxy = new ProxyFactory(bean);
                proxy.setProxyTargetClass(true);
                proxy.addAdvice(advice);
                return proxy.getProxy();
            }
        });
    }

    @Test
    void spyBesideItsJobStarts() {
        runner.withBean("real", Plain.class).withBean("spy", Plain.class, () -> spy(new Plain()))
                .withBean("heldSpy", Held.class, () -> spy(new Held())).withBean("held", Held.class)
                .run(context -> assertThat(context).hasNotFailed());
    }

    @Test
    void defaultMethodOfARepositoryThatCallsItsLockedSiblingIsRefused() {
        ProxyFactory repository = new ProxyFactory(Repository.class, new DefaultMethodInvokingMethodInterceptor());
        repository.setTarget(new Object());

        assertRefused(runner.withBean(Repository.class, () -> (Repository) repository.getProxy()),
                "Repository.saveAll calls it on this");
    }

    @Test
    void selfCallUnderAnotherExpressionShowsBothKeys() {
        assertRefused(runner.withBean(Orders.class), "['order:'+#orderId]", "['order:'+#id]", "reentrant = true",
                "suppressWarnings = \"self-call\"");
    }

    private static void assertRefused(ApplicationContextRunner application, String... parts) {
        application.run(context -> assertThat(context).getFailure().satisfies(failure -> {
            Throwable cause = failure;
            while (!cause.getClass().getSimpleName().equals("LocksNotStartedException") && cause.getCause() != null) {
                cause = cause.getCause();
            }
            assertThat(cause).hasMessageContainingAll(parts);
        }));
    }

    @EnableScheduling
    static class Scheduling {
    }

    static class Plain {
        @Scheduled(cron = NIGHTLY)
        @Locked("'job'")
        public Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class Advised extends Plain {
        @Scheduled(initialDelay = 0)
        @Locked("'job'")
        public Mono<Void> atStartup() {
            return run();
        }
    }

    static class Held {
        @Scheduled(cron = NIGHTLY)
        @Locked(value = "'held'", skipIfBusy = true, atLeast = "12h")
        public Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class Mistyped {
        @Scheduled(cron = NIGHTLY)
        @Locked(value = "'job'", skipIfBusy = true, atLeast = "12 hrs")
        public Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class Computed {
        @Scheduled(cron = "#{'0 0 3 * * *'}")
        @Locked("'job'")
        public Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class Switched {
        @Scheduled(cron = "#{${jobs.on:true} ? '0 0 3 * * *' : '-'}")
        @Locked("'job'")
        public Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class AlsoAtStartup {
        @Scheduled(cron = NIGHTLY)
        @Scheduled(initialDelay = 0)
        @Locked("'job'")
        public Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class AlsoAtStartupWithHold {
        @Scheduled(cron = NIGHTLY)
        @Scheduled(initialDelay = 0)
        @Locked(value = "'job'", skipIfBusy = true, atLeast = "12h")
        public Mono<Void> run() {
            return Mono.empty();
        }
    }

    static class Dated {
        @Scheduled(cron = NIGHTLY)
        @Locked(value = "'job:' + T(java.time.LocalDate).now()", skipIfBusy = true, atLeast = "24h")
        public Mono<Void> run() {
            return Mono.empty();
        }
    }

    public interface Repository {
        @Locked("'rows'")
        default Mono<Void> save() {
            return Mono.empty();
        }

        default Mono<Void> saveAll() {
            return save();
        }
    }

    static class Orders {
        @Locked("'order:' + #orderId")
        public Mono<Void> checkOut(String orderId) {
            return pay(orderId.trim());
        }

        @Locked("'order:' + #id")
        public Mono<Void> pay(String id) {
            return Mono.empty();
        }
    }
}
