package io.redislock.spring.boot.internal.locked;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.internal.StartupMistakes;
import io.redislock.spring.boot.internal.jobs.Job;
import io.redislock.spring.boot.internal.jobs.JobEnvironment;
import io.redislock.spring.boot.internal.jobs.JobSchedule;
import io.redislock.spring.boot.internal.jobs.SharedJobKeys;
import java.lang.reflect.Method;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.springframework.aop.support.StaticMethodMatcherPointcutAdvisor;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ApplicationContextAware;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.KotlinDetector;
import org.springframework.core.Ordered;
import org.springframework.core.ReactiveAdapterRegistry;
import org.springframework.core.env.Environment;

/** Finds the methods with {@link Locked} when their bean is created, and puts the locks around them. */
public final class LockedMethods extends StaticMethodMatcherPointcutAdvisor
        implements SmartInitializingSingleton, ApplicationContextAware {

    public static final String BEAN_NAME = "lockedMethods";

    /**
     * By class, since a subclass may add the interface that has the annotation to a method that it inherits. The value
     * is empty for an invalid annotation, which exists only until the startup fails.
     */
    private final Map<Class<?>, Map<Method, Optional<LockedMethod>>> classes = new ConcurrentHashMap<>();
    /** Shared by subclasses, so that each warning is logged once. */
    private final Map<LockedAnnotationDeclaration, Optional<LockedMethod>> methods = new ConcurrentHashMap<>();
    private final SharedJobKeys sharedJobKeys = new SharedJobKeys();
    private final ObjectProvider<ReactiveRedisLocks> locksProvider;
    private final LockedMethodParser parser;
    private final BooleanSupplier on;

    /** @param on asked only once a class has a locked method */
    public LockedMethods(ObjectProvider<ReactiveRedisLocks> locks, Environment environment, BooleanSupplier on,
            StartupMistakes refusals) {
        this.on = on;
        this.locksProvider = locks;
        this.parser = new LockedMethodParser(new LazyLocksBeanLookup(locks::getObject), environment,
                new JobEnvironment(environment), refusals);
        setClassFilter(type -> !in(type).isEmpty());
        setAdvice(new LockedAdviceChainFactory.LockPlaceholderInterceptor(this));
        setOrder(Ordered.LOWEST_PRECEDENCE - 1); // around transactions, which by default come last
    }

    @Override
    public void setApplicationContext(ApplicationContext context) {
        parser.jobs().attachTo((ConfigurableApplicationContext) context);
    }

    @Override
    public void afterSingletonsInstantiated() {
        parser.locks().onStartupFinished();
    }

    @Override
    public boolean matches(Method method, Class<?> targetClass) {
        return in(targetClass).containsKey(LockedAnnotationDeclaration.findMostSpecificMethod(method, targetClass));
    }

    /** Fails as the lookup of a first call would, but does not keep the bean for that call. */
    public void lookUpLocks() {
        locksProvider.getObject();
    }

    public void checkJobsOfBean(String beanName, Class<?> targetClass, BooleanSupplier isMock) {
        jobsAmong(classes.getOrDefault(targetClass, Map.of()))
                .forEach(job -> sharedJobKeys.checkAndAdd(beanName, job, isMock));
    }

    /** Checks the jobs of a scheduled bean that a post-processor has wrapped in a further proxy. */
    public void checkWrappedJobs(Class<?> targetClass) {
        classes.getOrDefault(targetClass, Map.of()).values()
                .forEach(method -> method.ifPresent(LockedMethod::requireCallByScheduler));
    }

    private static Stream<Job> jobsAmong(Map<Method, Optional<LockedMethod>> methods) {
        return methods.values().stream().flatMap(method -> method.map(LockedMethod::job).stream());
    }

    /** Call this only for a method that {@link #matches}. */
    Optional<LockedMethod> of(Method method, Class<?> targetClass) {
        return Objects.requireNonNull(
                in(targetClass).get(LockedAnnotationDeclaration.findMostSpecificMethod(method, targetClass)));
    }

    StartupMistakes refusals() {
        return parser.refusals();
    }

    private static boolean isCalledAtStartup(Method method) {
        return JobSchedule.isScheduled(method) && !KotlinDetector.isSuspendingFunction(method)
                && ReactiveAdapterRegistry.getSharedInstance().getAdapter(method.getReturnType()) != null;
    }

    /** Looks at all methods of the class, so that a mistake in any of them is found when the bean is created. */
    private Map<Method, Optional<LockedMethod>> in(Class<?> type) {
        Map<Method, Optional<LockedMethod>> known = classes.get(type);
        if (known != null) { // not computeIfAbsent, because asking whether locks are on may create other beans
            return known;
        }
        Map<Method, Optional<LockedMethod>> found = new HashMap<>();
        Map<Method, LockedAnnotationDeclaration> declared = LockedAnnotationDeclaration.findAllIn(type);
        if (!declared.isEmpty() && on.getAsBoolean()) {
            declared.forEach((method, lock) -> found.put(method, methods.computeIfAbsent(lock, parser::parse)));
            jobsAmong(found).forEach(job -> job.checkRetryIsNotSkipped(type));
            // No proxy could keep the rest of the startup from calling such a method unlocked. And the scheduler calls
            // a job now, and would hide the refusal behind an error of its own.
            if (found.entrySet().stream().anyMatch(method -> method.getValue().isEmpty()
                    && (!MethodReflection.isOverridable(method.getKey()) || isCalledAtStartup(method.getKey())))) {
                throw refusals().failure();
            }
        }
        classes.put(type, found);
        return found;
    }
}
