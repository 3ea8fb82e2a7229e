package io.redislock.spring.boot.internal.cache;

import java.lang.reflect.Modifier;
import java.util.Arrays;
import java.util.Set;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.Advisor;
import org.springframework.aop.framework.autoproxy.AbstractBeanFactoryAwareAdvisingPostProcessor;
import org.springframework.aop.support.NameMatchMethodPointcutAdvisor;
import org.springframework.cache.Cache;
import org.springframework.cache.CacheManager;
import org.springframework.util.ClassUtils;

import static io.redislock.spring.boot.internal.BlockingLog.LOG;

/**
 * Proxies each {@link CacheManager} bean, so that it returns single-flight wrappers of the selected caches. The proxy
 * is class-based, so the manager can still be injected by its class.
 */
@SuppressWarnings("serial")
public final class SingleFlightCachePostProcessor extends AbstractBeanFactoryAwareAdvisingPostProcessor {

    /** This method, which exists since Spring 7, clears all caches without going through their wrappers. */
    private static final String RESET_CACHES_METHOD = "resetCaches";

    private final MissingCacheableSyncWarning syncWarning;

    public SingleFlightCachePostProcessor(Set<String> names, CacheLoadCoordinator loads) {
        this.syncWarning = new MissingCacheableSyncWarning(names);
        this.advisor = names.isEmpty() ? null
                : createCacheManagerAdvisor(new SingleFlightCacheSelector(names, loads), loads);
        setProxyTargetClass(true);
    }

    @Override
    public Object postProcessBeforeInitialization(Object bean, String beanName) {
        syncWarning.warnIfSyncMissing(ClassUtils.getUserClass(bean));
        return bean;
    }

    private static Advisor createCacheManagerAdvisor(SingleFlightCacheSelector selector, CacheLoadCoordinator loads) {
        NameMatchMethodPointcutAdvisor advisor = new NameMatchMethodPointcutAdvisor((MethodInterceptor) call -> {
            Object result = call.proceed();
            if (call.getMethod().getName().equals(RESET_CACHES_METHOD) && call.getThis() instanceof CacheManager all) {
                all.getCacheNames().stream().map(all::getCache)
                        .filter(cache -> cache != null && selector.isSelected(cache.getName(), cache))
                        .forEach(cache -> loads.invalidateLoadsIn(cache.getName()));
            }
            return result instanceof Cache cache && call.getArguments().length > 0
                    && call.getArguments()[0] instanceof String name ? selector.wrapIfSelected(name, cache) : result;
        });
        advisor.setMappedNames("getCache", RESET_CACHES_METHOD);
        advisor.setClassFilter(type -> CacheManager.class.isAssignableFrom(type) && canBeProxied(type));
        return advisor;
    }

    /** A final class cannot be subclassed, and a final method would run on the proxy's uninitialized fields. */
    private static boolean canBeProxied(Class<?> manager) {
        if (Modifier.isFinal(manager.getModifiers()) || Arrays.stream(manager.getMethods()).anyMatch(method ->
                Modifier.isFinal(method.getModifiers()) && method.getDeclaringClass() != Object.class)) {
            LOG.warn("redislock.single-flight-caches does not apply to "
                    + manager.getName() + ": the class or a public method is final. In Kotlin, make them open.");
            return false;
        }
        return true;
    }
}
