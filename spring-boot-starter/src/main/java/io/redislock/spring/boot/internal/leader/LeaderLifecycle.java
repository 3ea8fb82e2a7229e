package io.redislock.spring.boot.internal.leader;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.internal.advice.MockDetector;
import io.redislock.spring.boot.internal.connection.BeanDependencyGraph;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.NoSuchBeanDefinitionException;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.Lifecycle;
import org.springframework.context.SmartLifecycle;
import org.springframework.util.ClassUtils;
import reactor.core.Disposable;
import reactor.core.Disposables;

/**
 * Runs the candidacies while the context runs. Its phase, the default one, starts last and stops first, so the work is
 * cancelled before the locks drain. Stopping does not wait. The drain waits for the locked work that is still
 * finishing, but not for the terms themselves.
 *
 * <p>Other beans may share that phase, so this one depends on all that a leader does. Spring then starts it after
 * them, and stops it before them. But Spring also starts what a bean depends on, so a lifecycle bean that does not
 * start by itself is left out, or added only after the start.
 */
public final class LeaderLifecycle implements SmartInitializingSingleton, SmartLifecycle, DisposableBean {

    public static final String BEAN_NAME = "redisLockLeaders";

    private static final boolean MICROMETER_PRESENT = ClassUtils.isPresent(
            "io.micrometer.core.instrument.MeterRegistry", LeaderLifecycle.class.getClassLoader());

    private final ConfigurableListableBeanFactory beans;
    private final LeaderFinder finder;
    private final BooleanSupplier locksActive;
    private volatile List<Candidacy> candidacies = List.of();
    private volatile @Nullable ReactiveRedisLocks locks;
    private volatile Disposable running = Disposables.disposed();

    public LeaderLifecycle(ConfigurableListableBeanFactory beans, LeaderFinder finder, BooleanSupplier locksActive) {
        this.beans = beans;
        this.finder = finder;
        this.locksActive = locksActive;
    }

    @Override
    public void afterSingletonsInstantiated() {
        List<Candidacy> found = finder.findCandidacies();
        if (!found.isEmpty() && locksActive.getAsBoolean()) {
            ReactiveRedisLocks bean = lookUpLocks(found.get(0).method());
            if (MockDetector.isMockButNoSpy(bean)) {
                return;
            }
            locks = bean;
            Stream.of(beans.getBeanNamesForType(ReactiveRedisLocks.class, false, false)).forEach(this::dependOn);
        }
        candidacies = found;
        dependOnBeansOfLeaders(bean -> bean instanceof SmartLifecycle smart ? smart.isAutoStartup()
                : !(bean instanceof Lifecycle));
        if (MICROMETER_PRESENT) {
            found.forEach(candidacy -> LeaderMeters.register(beans, candidacy));
        }
    }

    private ReactiveRedisLocks lookUpLocks(LeaderMethod method) {
        try {
            return beans.getBeanProvider(ReactiveRedisLocks.class).getObject();
        } catch (NoSuchBeanDefinitionException noneOrSeveral) {
            throw method.refusal("there is no ReactiveRedisLocks bean, or Spring cannot choose among several",
                    "Set redislock.connection.url, or define one primary bean of that type. In tests, set "
                            + "redislock.in-memory=true.");
        }
    }

    private void dependOnBeansOfLeaders(Predicate<@Nullable Object> chosen) {
        new BeanDependencyGraph(beans)
                .withTransitiveDependencies(candidacies.stream().map(each -> each.method().beanName()).toList())
                .stream().filter(name -> chosen.test(beans.getSingleton(name))).forEach(this::dependOn);
    }

    private void dependOn(String bean) {
        beans.registerDependentBean(bean, BEAN_NAME);
    }

    @Override
    public void start() {
        dependOnBeansOfLeaders(SmartLifecycle.class::isInstance);
        Disposable.Composite all = Disposables.composite(candidacies.stream().map(each -> each.start(locks)).toList());
        if (!candidacies.isEmpty()) {
            all.add(keepJvmAlive());
        }
        running = all;
    }

    /** All other threads of the locks and of Reactor are daemons. */
    private static Disposable keepJvmAlive() {
        Semaphore stopped = new Semaphore(0);
        Thread thread = new Thread(stopped::acquireUninterruptibly, "redislock-leader");
        thread.setDaemon(false);
        thread.start();
        return stopped::release;
    }

    @Override
    public void stop() {
        running.dispose();
    }

    @Override
    public boolean isRunning() {
        return !running.isDisposed();
    }

    /** Spring may not stop the beans of a context whose startup has failed. */
    @Override
    public void destroy() {
        stop();
    }
}
