package io.redislock.spring.boot.internal.jobs;

import java.time.Clock;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.support.DefaultSingletonBeanRegistry;
import org.springframework.boot.autoconfigure.AutoConfigurationPackages;
import org.springframework.context.ApplicationListener;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.event.ContextRefreshedEvent;
import org.springframework.core.Ordered;
import org.springframework.core.env.Environment;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.annotation.ScheduledAnnotationBeanPostProcessor;
import org.springframework.scheduling.annotation.SchedulingConfigurer;
import org.springframework.scheduling.config.ScheduledTaskRegistrar;
import org.springframework.scheduling.config.TaskSchedulerRouter;
import org.springframework.util.ClassUtils;

/**
 * What jobs need from their application. It resolves placeholders and finds clocks in the same way as Spring's
 * scheduler.
 *
 * <p>Only a {@link SchedulingConfigurer} learns which scheduler Spring uses. A permanent bean of that type would affect
 * the application's conditional beans and autowiring. Ours is therefore registered just before Spring looks for it, and
 * removes itself when it is called.
 */
public final class JobEnvironment implements ApplicationListener<ContextRefreshedEvent>, Ordered {

    private static final String CONFIGURER = "redisLockSchedulerLookup";
    private static final boolean MICROMETER_PRESENT = ClassUtils.isPresent(
            "io.micrometer.core.instrument.MeterRegistry", JobEnvironment.class.getClassLoader());

    private final Environment environment;
    private final Map<String, Clock> clocksByQualifier = new ConcurrentHashMap<>();
    private final Set<String> jobs = ConcurrentHashMap.newKeySet();
    private volatile @Nullable ConfigurableApplicationContext context;
    private volatile @Nullable ScheduledTaskRegistrar registrar;
    private volatile @Nullable TickCounters counters;
    private volatile String mainPackage = "";

    public JobEnvironment(Environment environment) {
        this.environment = environment;
    }

    public void attachTo(ConfigurableApplicationContext application) {
        context = application;
        application.addApplicationListener(this);
    }

    /** This listener must run before Spring's own, which starts scheduling and has the lowest precedence. */
    @Override
    public int getOrder() {
        return LOWEST_PRECEDENCE - 1;
    }

    @Override
    public void onApplicationEvent(ContextRefreshedEvent event) {
        ConfigurableApplicationContext own = context;
        if (own != null && event.getApplicationContext() == own
                && own.getBeanNamesForType(ScheduledAnnotationBeanPostProcessor.class, false, false).length > 0
                && own.getBeanFactory() instanceof DefaultSingletonBeanRegistry beans) {
            beans.registerSingleton(CONFIGURER, (SchedulingConfigurer) tasks -> {
                registrar = tasks;
                beans.destroySingleton(CONFIGURER);
            });
            mainPackage = AutoConfigurationPackages.has(own) ? AutoConfigurationPackages.get(own).get(0) : "";
            counters = MICROMETER_PRESENT ? TickCounters.find(own) : null;
            jobs.forEach(this::addJob);
        }
    }

    /** Spring's own resolver may leave an unknown placeholder as it is, which the environment then refuses. */
    public String resolve(String text) {
        ConfigurableApplicationContext own = context;
        return environment.resolveRequiredPlaceholders(own == null ? text
                : Objects.requireNonNullElse(own.getBeanFactory().resolveEmbeddedValue(text), ""));
    }

    /** Call this only once the job has been triggered. Until then, a configurer may still replace the scheduler. */
    Clock clockOf(String schedulerQualifier) {
        Clock clock = clocksByQualifier.get(schedulerQualifier);
        if (clock == null) {
            clock = askScheduler(resolve(schedulerQualifier));
            clocksByQualifier.put(schedulerQualifier, clock);
        }
        return clock;
    }

    private Clock askScheduler(String qualifier) {
        ScheduledTaskRegistrar tasks = registrar;
        TaskScheduler scheduler = tasks == null ? null : tasks.getScheduler();
        ConfigurableApplicationContext own = context;
        if (scheduler instanceof TaskSchedulerRouter && own != null) {
            scheduler = new Router().findTarget(own.getBeanFactory(), qualifier);
        }
        return Objects.requireNonNullElseGet(scheduler == null ? null : scheduler.getClock(), Clock::systemDefaultZone);
    }

    /** Falls back to the main package, so that two unnamed applications with the same job can still be told apart. */
    String applicationName() {
        return environment.getProperty("spring.application.name", mainPackage);
    }

    boolean isClosed() {
        ConfigurableApplicationContext own = context;
        return own != null && own.isClosed();
    }

    /** Whether the context is closing, and has not yet stopped all its beans. The drain happens in this time. */
    boolean isStoppingBeans() {
        ConfigurableApplicationContext own = context;
        return own != null && own.isClosed() && own.isRunning();
    }

    void addJob(String job) {
        jobs.add(job);
        TickCounters present = counters;
        if (present != null) {
            present.startAtZero(job);
        }
    }

    void countStart(String job) {
        TickCounters present = counters;
        if (present != null) {
            present.countStart(job);
        }
    }

    void count(String job, TickOutcome outcome) {
        TickCounters present = counters;
        if (present != null) {
            present.count(job, outcome);
        }
    }

    /**
     * Spring's own router does not pass on {@code getClock}. This subclass only finds the scheduler that Spring's
     * router would choose.
     */
    private static final class Router extends TaskSchedulerRouter {

        TaskScheduler findTarget(BeanFactory beans, String qualifier) {
            setBeanFactory(beans);
            try {
                return qualifier.isEmpty() ? determineDefaultScheduler() : determineQualifiedScheduler(qualifier);
            } finally {
                destroy(); // Without a scheduler bean, it has made an executor.
            }
        }
    }
}
