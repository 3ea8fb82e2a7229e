package io.redislock.spring.boot.internal.cache;

import io.redislock.reactor.ReactiveRedisLocks;
import java.lang.reflect.Modifier;
import java.util.Arrays;
import java.util.Set;
import org.aopalliance.intercept.MethodInterceptor;
import org.apache.commons.logging.LogFactory;
import org.springframework.aop.Advisor;
import org.springframework.aop.framework.autoproxy.AbstractBeanFactoryAwareAdvisingPostProcessor;
import org.springframework.aop.support.NameMatchMethodPointcutAdvisor;
import org.springframework.cache.Cache;
import org.springframework.cache.CacheManager;
import org.springframework.util.ClassUtils;

/**
 * Makes each {@link CacheManager} bean hand out the named caches in a form that loads through {@link CacheLoads}. The
 * manager gets a proxy of its class, so it stays injectable as before.
 */
@SuppressWarnings("serial")
public final class SingleFlightCaches extends AbstractBeanFactoryAwareAdvisingPostProcessor {

    /** Since Spring 7. It clears the manager's own caches, and not those that stand in for them. */
    private static final String RESET_CACHES = "resetCaches";

    private final MissingSync missingSync;

    /** @param names of the caches, or {@code *} for all that instances may share */
    public SingleFlightCaches(Set<String> names, CacheLoads loads) {
        this.missingSync = new MissingSync(names);
        this.advisor = names.isEmpty() ? null : advisor(new CacheSelection(names, loads), loads);
        setProxyTargetClass(true);
    }

    @Override
    public Object postProcessBeforeInitialization(Object bean, String beanName) {
        missingSync.check(ClassUtils.getUserClass(bean));
        return bean;
    }

    private static Advisor advisor(CacheSelection selection, CacheLoads loads) {
        NameMatchMethodPointcutAdvisor advisor = new NameMatchMethodPointcutAdvisor((MethodInterceptor) call -> {
            Object result = call.proceed();
            if (call.getMethod().getName().equals(RESET_CACHES)) {
                loads.cleared(name -> true);
            }
            return result instanceof Cache cache && call.getArguments().length > 0
                    && call.getArguments()[0] instanceof String name ? selection.wrapIfSelected(name, cache) : result;
        });
        advisor.setMappedNames("getCache", RESET_CACHES);
        advisor.setClassFilter(type -> CacheManager.class.isAssignableFrom(type) && canBeProxied(type));
        return advisor;
    }

    /** A final method would run on the proxy, whose fields are empty. */
    private static boolean canBeProxied(Class<?> manager) {
        if (Modifier.isFinal(manager.getModifiers()) || Arrays.stream(manager.getMethods()).anyMatch(method ->
                Modifier.isFinal(method.getModifiers()) && method.getDeclaringClass() != Object.class)) {
            LogFactory.getLog(ReactiveRedisLocks.class).warn("redislock.single-flight-caches does not apply to "
                    + manager.getName() + ": the class or a public method is final. In Kotlin, make them open.");
            return false;
        }
        return true;
    }
}
