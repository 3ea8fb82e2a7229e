package io.redislock.benchmarks.suites;

import io.redislock.benchmarks.clients.FixtureProperties;
import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.load.Rounds;
import io.redislock.benchmarks.results.Row;
import io.redislock.benchmarks.results.Samples;
import io.redislock.benchmarks.results.Setting;
import io.redislock.spring.boot.RedisLockAutoConfiguration;
import io.redislock.spring.boot.internal.audit.LockedBeanAuditor;
import java.io.IOException;
import java.io.InputStream;
import java.lang.invoke.MethodHandles;
import java.util.List;
import java.util.Map;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.core.io.ClassPathResource;
import org.springframework.util.ClassUtils;

/** What the starter's audit of {@code @Locked} adds to the start of beans that do not use it. */
final class StartupSuite implements Suite {

    private static final int BEANS = 1000;

    @Override
    public String name() {
        return "startup";
    }

    @Override
    public String description() {
        return "the start of 1,000 plain Spring beans, with and without the audit of @Locked";
    }

    @Override
    public int usualSeconds() {
        return 30;
    }

    @Override
    public void run(Bench bench) {
        Map<Boolean, List<Double>> millis =
                Rounds.interleaved(List.of(true, false), bench.seconds(), StartupSuite::millisToStart);
        double with = Samples.median(millis.getOrDefault(true, List.of()));
        double without = Samples.median(millis.getOrDefault(false, List.of()));
        bench.results().add(row("start", "without the audit", without, "ms"));
        bench.results().add(row("start", "with the audit", with, "ms"));
        bench.results().add(row("relative start", "with the audit", with / without, "of without"));
    }

    private static double millisToStart(boolean audited) {
        try (AnnotationConfigApplicationContext context = new AnnotationConfigApplicationContext()) {
            for (int bean = 0; bean < BEANS; bean++) {
                context.registerBean("bean" + bean, newClass());
            }
            FixtureProperties.hideFrom(context);
            context.register(RedisLockAutoConfiguration.class);
            if (!audited) {
                context.addBeanFactoryPostProcessor(beans -> {
                    // The advice depends on an audit. One that is not a bean is never shown the others.
                    context.removeBeanDefinition(LockedBeanAuditor.BEAN_NAME);
                    beans.registerResolvableDependency(LockedBeanAuditor.class, new LockedBeanAuditor(beans, true));
                });
            }
            System.gc();
            long began = System.nanoTime();
            context.refresh();
            return (System.nanoTime() - began) / 1e6;
        }
    }

    /** A copy of {@link Plain}, about which neither Spring nor the audit has cached anything. */
    private static Class<?> newClass() {
        try (InputStream file =
                new ClassPathResource(ClassUtils.getClassFileName(Plain.class), Plain.class).getInputStream()) {
            return MethodHandles.lookup().defineHiddenClass(file.readAllBytes(), true).lookupClass();
        } catch (IOException | IllegalAccessException failed) {
            throw new IllegalStateException("The class of the beans cannot be copied", failed);
        }
    }

    private Row row(String measure, String circumstance, double value, String unit) {
        return Row.of(name(), measure, LockLibrary.REACTIVE_REDIS_LOCK, Setting.only(circumstance), value, unit);
    }
}
