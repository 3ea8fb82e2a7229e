package io.redislock.spring.boot.transactions;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.EngineClockAndStatus;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.FutureTask;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/** Lets a test decide when one expiry has passed for a transaction. */
abstract class DeadlineFixture extends TransactionFixture {

    private static final Duration EXPIRY = Duration.ofSeconds(77);

    final Queue<Runnable> deadlines = new ConcurrentLinkedQueue<>();
    /** Redis needs real time, so only the work's timers of exactly this length are left to the test. */
    volatile Duration capturedDelay = EXPIRY;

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
            if (!in.equals(capturedDelay)) {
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
}
