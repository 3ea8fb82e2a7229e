package io.redislock.spring.boot.internal.leader;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.internal.advice.MockDetector;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.NoSuchBeanDefinitionException;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.SmartLifecycle;
import reactor.core.Disposable;
import reactor.core.Disposables;

/**
 * Runs the candidacies while the context runs. Its phase, the default one, starts last and stops first, so the work is
 * cancelled before the locks drain. Stopping does not wait, because the drain does that, within its time limit.
 */
public final class LeaderLifecycle implements SmartInitializingSingleton, SmartLifecycle, DisposableBean {

    public static final String BEAN_NAME = "redisLockLeaders";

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
            runWithin(beans.getBeanNamesForType(ReactiveRedisLocks.class, false, false));
        }
        for (Candidacy candidacy : found) {
            runWithin(candidacy.method().beanName());
            runWithin(beans.getDependenciesForBean(candidacy.method().beanName()));
        }
        candidacies = found;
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

    /** Makes Spring start this bean after the named ones, and stop it before them, even if they share its phase. */
    private void runWithin(String... names) {
        Stream.of(names).forEach(name -> beans.registerDependentBean(name, BEAN_NAME));
    }

    @Override
    public void start() {
        running = Disposables.composite(candidacies.stream().map(candidacy -> candidacy.start(locks)).toList());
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
