package io.redislock.spring.boot.internal.locked;

import java.lang.reflect.Method;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Locked;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.support.StaticMethodMatcherPointcutAdvisor;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.core.Ordered;
import org.springframework.core.env.Environment;

/** Finds the methods with {@link Locked} when their bean is created, and puts the locks around them. */
public final class LockedMethods extends StaticMethodMatcherPointcutAdvisor implements SmartInitializingSingleton {

    public static final String BEAN_NAME = "lockedMethods";

    /** By class, since a subclass may add the interface that has the annotation to a method that it inherits. */
    private final Map<Class<?>, Map<Method, LockedMethod>> classes = new ConcurrentHashMap<>();
    /** Shared by subclasses, so that each warning is logged once. */
    private final Map<LockedAnnotationDeclaration, LockedMethod> methods = new ConcurrentHashMap<>();
    private final SharedJobKeyWarning sharedJobKeys = new SharedJobKeyWarning();
    private final ObjectProvider<ReactiveRedisLocks> locksProvider;
    private final LazyLocksBeanLookup locks;
    private final Environment environment;
    private final BooleanSupplier on;

    /** @param on asked only once a class has a locked method */
    public LockedMethods(ObjectProvider<ReactiveRedisLocks> locks, Environment environment, BooleanSupplier on) {
        this.on = on;
        this.locksProvider = locks;
        this.locks = new LazyLocksBeanLookup(locks::getObject);
        this.environment = environment;
        setClassFilter(type -> !in(type).isEmpty());
        setAdvice(new LockedAdviceChainFactory.LockPlaceholderInterceptor(this));
        setOrder(Ordered.LOWEST_PRECEDENCE - 1); // around transactions, which by default come last
    }

    @Override
    public void afterSingletonsInstantiated() {
        locks.onStartupFinished();
    }

    @Override
    public boolean matches(Method method, Class<?> targetClass) {
        return of(method, targetClass) != null;
    }

    /** Fails as the lookup of a first call would, but does not keep the bean for that call. */
    public void lookUpLocks() {
        locksProvider.getObject();
    }

    public void warnIfJobsShareKey(String beanName, Class<?> targetClass) {
        for (LockedMethod method : classes.getOrDefault(targetClass, Map.of()).values()) {
            SharedJobKeyWarning.Job job = method.job();
            if (job != null) {
                sharedJobKeys.warnIfKeyIsShared(beanName, job);
            }
        }
    }

    @Nullable LockedMethod of(Method method, Class<?> targetClass) {
        return in(targetClass).get(LockedAnnotationDeclaration.findMostSpecificMethod(method, targetClass));
    }

    /** Looks at all methods of the class, so that a mistake in any of them fails the creation of the bean. */
    private Map<Method, LockedMethod> in(Class<?> type) {
        Map<Method, LockedMethod> known = classes.get(type);
        if (known != null) { // not computeIfAbsent, because asking whether locks are on may create other beans
            return known;
        }
        Map<Method, LockedMethod> found = new HashMap<>();
        Map<Method, LockedAnnotationDeclaration> declared = LockedAnnotationDeclaration.findAllIn(type);
        if (!declared.isEmpty() && on.getAsBoolean()) {
            declared.forEach((method, declaration) -> found.put(method, methods.computeIfAbsent(declaration,
                    added -> new LockedMethod(added, locks, environment::resolveRequiredPlaceholders,
                            this::methodsFinishOnCancel))));
            found.values().forEach(method -> method.warnIfRetryIsSkipped(type));
        }
        classes.put(type, found);
        return found;
    }

    /** Read from the environment, because a test slice has no {@code RedisLockProperties} bean. */
    private boolean methodsFinishOnCancel() {
        return Binder.get(environment).bind("redislock.finish-methods-on-cancel", Boolean.class).orElse(false);
    }
}
