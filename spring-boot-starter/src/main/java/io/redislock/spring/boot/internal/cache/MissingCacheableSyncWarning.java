package io.redislock.spring.boot.internal.cache;

import io.redislock.internal.protocol.WireText;
import java.lang.reflect.Method;
import java.util.Collection;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.reactivestreams.Publisher;
import org.springframework.cache.annotation.AnnotationCacheOperationSource;
import org.springframework.cache.interceptor.CacheOperation;
import org.springframework.cache.interceptor.CacheOperationSource;
import org.springframework.cache.interceptor.CacheableOperation;
import org.springframework.core.KotlinDetector;
import org.springframework.util.ReflectionUtils;
import org.springframework.util.StringUtils;

import static io.redislock.spring.boot.internal.BlockingLog.LOG;

/**
 * Warns of a reactive {@code @Cacheable} method that lacks {@code sync = true}, although its cache is listed by name in
 * {@code redislock.single-flight-caches}. Without {@code sync}, every caller that misses loads the value itself.
 */
final class MissingCacheableSyncWarning {

    private final Set<String> cacheNames;
    private final boolean anyCacheNamed;
    private final Set<Class<?>> checkedClasses = ConcurrentHashMap.newKeySet();

    MissingCacheableSyncWarning(Set<String> cacheNames) {
        this.cacheNames = cacheNames;
        this.anyCacheNamed = !Set.of("*").containsAll(cacheNames);
    }

    void warnIfSyncMissing(Class<?> bean) {
        if (!anyCacheNamed || !checkedClasses.add(bean)) {
            return;
        }
        CacheOperationSource annotations = new AnnotationCacheOperationSource(false);
        try {
            Stream.of(ReflectionUtils.getUniqueDeclaredMethods(bean, ReflectionUtils.USER_DECLARED_METHODS))
                    .filter(MissingCacheableSyncWarning::isReactive)
                    .forEach(method -> warnIfSyncMissing(bean, method, annotations));
        } catch (IllegalStateException | LinkageError unreadable) {
            // Spring itself reports invalid annotations or missing classes if they affect the application.
            LOG.debug("Cannot read the cache annotations of " + bean.getName(), unreadable);
        }
    }

    private void warnIfSyncMissing(Class<?> bean, Method method, CacheOperationSource annotations) {
        Stream.ofNullable(annotations.getCacheOperations(method, bean))
                .filter(MissingCacheableSyncWarning::canUseSync)
                .flatMap(Collection::stream)
                .filter(operation -> operation instanceof CacheableOperation cacheable && !cacheable.isSync())
                .flatMap(operation -> operation.getCacheNames().stream())
                .filter(cacheNames::contains)
                .findFirst()
                .ifPresent(name -> LOG.warn("redislock.single-flight-caches names the cache " + WireText.shown(name)
                        + ", but every caller of " + bean.getName() + "." + method.getName()
                        + " that misses loads for itself. Add sync = true to its @Cacheable. The method then has no "
                        + "Reactor context, so pass what it needs, such as the user or tenant, as arguments."));
    }

    /** With {@code sync = true} on a method that fails this test, Spring would throw at every call. */
    private static boolean canUseSync(Collection<CacheOperation> operations) {
        return operations.size() == 1 && operations.iterator().next() instanceof CacheableOperation cacheable
                && cacheable.getCacheNames().size() == 1 && !StringUtils.hasText(cacheable.getUnless());
    }

    private static boolean isReactive(Method method) {
        return Publisher.class.isAssignableFrom(method.getReturnType())
                || CompletableFuture.class.isAssignableFrom(method.getReturnType())
                || KotlinDetector.isSuspendingFunction(method);
    }
}
