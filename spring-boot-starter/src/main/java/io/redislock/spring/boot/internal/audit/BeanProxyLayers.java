package io.redislock.spring.boot.internal.audit;

import io.redislock.spring.boot.internal.advice.ProxyIntrospection;
import io.redislock.spring.boot.internal.audit.LockedAnnotationScanner.AuditViolation;
import io.redislock.spring.boot.internal.locked.LockedAdviceChainFactory;
import io.redislock.spring.boot.internal.locked.MethodReflection;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

import org.springframework.aop.framework.AdvisedSupport;
import org.springframework.aop.target.AbstractBeanFactoryBasedTargetSource;

/**
 * A bean as its callers receive it: the nested proxies, outermost first, and the object inside them. Their advice
 * chains decide whether a call to a method would be locked.
 */
record BeanProxyLayers(List<Object> layers) {

    /** Returns the object inside all proxies, or the innermost proxy if that proxy's target cannot be found. */
    Object innermostTarget() {
        return layers.get(layers.size() - 1);
    }

    Optional<AuditViolation> findReasonMethodRunsUnlocked(Method annotatedMethod, Class<?> owner) {
        Object bean = layers.get(0);
        // These are the methods through which a caller can reach the annotated method. There are none if an interface
        // proxy does not expose the method, which then cannot be called at all.
        List<Method> entries = MethodReflection.allMethodsInHierarchy(bean.getClass()).stream()
                .filter(method -> !method.isBridge()
                        && MethodReflection.haveSameImplementation(method, annotatedMethod, owner)).toList();
        if (entries.isEmpty()) {
            return Optional.empty();
        }
        if (ProxyIntrospection.isProxy(bean) && !(bean instanceof Proxy)
                && !canOverride(bean.getClass(), entries.get(0))) {
            return Optional.of(new AuditViolation(annotatedMethod,
                    "the proxy cannot override the method, which is private, static, "
                    + "final, or package-private in another package or class loader",
                    "Make the method public and not final; in Kotlin, open."));
        }
        if (entries.stream().allMatch(this::isCallLocked)) {
            return Optional.empty();
        }
        return Optional.of(ProxyIntrospection.isProxy(bean) || !owner.isInstance(bean)
                ? new AuditViolation(annotatedMethod,
                        "the bean is behind a proxy or wrapper that does not lock the method",
                        "Put @Locked on the interface, or make the wrapped object a bean of its own and wrap that.")
                : new AuditViolation(annotatedMethod,
                        "Spring made no proxy of the bean: it was registered as a ready-made singleton, "
                        + "was created early for a BeanPostProcessor, is an aspect or other AOP infrastructure, or is "
                        + "in a parent or child context without auto-configuration",
                        "Define it as an ordinary bean in a context with @EnableAutoConfiguration, inject it into "
                                + "post-processors through an ObjectProvider, or move the method to another bean."));
    }

    private boolean isCallLocked(Method entry) {
        return delegatesToAnotherBean()
                || proxyConfigurations().anyMatch(proxy -> LockedAdviceChainFactory.chainContainsLock(proxy, entry));
    }

    /**
     * Returns whether a proxy forwards its calls to another bean, as a scoped proxy does. That bean is audited
     * separately, when Spring creates it.
     */
    boolean delegatesToAnotherBean() {
        return proxyConfigurations()
                .anyMatch(proxy -> proxy.getTargetSource() instanceof AbstractBeanFactoryBasedTargetSource);
    }

    Stream<AdvisedSupport> proxyConfigurations() {
        return layers.stream().map(ProxyIntrospection::findProxyConfiguration).filter(Objects::nonNull);
    }

    private static boolean canOverride(Class<?> subclass, Method method) {
        int modifiers = method.getModifiers();
        Class<?> declaring = method.getDeclaringClass();
        return MethodReflection.isOverridable(method)
                && (Modifier.isPublic(modifiers) || Modifier.isProtected(modifiers)
                        || declaring.getClassLoader() == subclass.getClassLoader()
                                && declaring.getPackageName().equals(subclass.getPackageName()));
    }
}
