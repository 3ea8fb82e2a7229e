package io.redislock.spring.boot.internal.locked;

import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

import io.redislock.spring.boot.internal.advice.Proxies;
import io.redislock.spring.boot.internal.locked.WrittenLocks.Refusal;
import org.springframework.aop.framework.AdvisedSupport;
import org.springframework.aop.target.AbstractBeanFactoryBasedTargetSource;

/**
 * A bean as its callers get it. Tells from the advice chains of its proxies whether a call would be locked.
 *
 * @param layers see {@link Proxies#layers}
 */
record ExposedBean(List<Object> layers) {

    /** The object inside all proxies, as far as they can be looked into. */
    Object target() {
        return layers.get(layers.size() - 1);
    }

    /** Why a call could run this method of {@code owner} without its lock; empty if none could. */
    Optional<Refusal> gap(Method written, Class<?> owner) {
        Object bean = layers.get(0);
        // Empty if an interface proxy does not have the method, which then cannot be called.
        List<Method> entries = Methods.of(bean.getClass()).stream()
                .filter(method -> !method.isBridge() && Methods.areSame(method, written, owner)).toList();
        if (entries.isEmpty()) {
            return Optional.empty();
        }
        if (Proxies.isProxy(bean) && !(bean instanceof Proxy) && !canOverride(bean.getClass(), entries.get(0))) {
            return Optional.of(new Refusal(written, "the proxy cannot override the method, which is private, static, "
                    + "final, or package-private in another package or class loader",
                    "Make the method public and not final; in Kotlin, open."));
        }
        if (entries.stream().allMatch(this::isLocked)) {
            return Optional.empty();
        }
        return Optional.of(Proxies.isProxy(bean) || !owner.isInstance(bean)
                ? new Refusal(written, "the bean is behind a proxy or wrapper that does not lock the method",
                        "Put @Locked on the interface, or make the wrapped object a bean of its own and wrap that.")
                : new Refusal(written, "Spring made no proxy of the bean: it was registered as a ready-made singleton, "
                        + "was created early for a BeanPostProcessor, is an aspect or other AOP infrastructure, or is "
                        + "in a parent or child context without auto-configuration",
                        "Define it as an ordinary bean in a context with @EnableAutoConfiguration, inject it into "
                                + "post-processors through an ObjectProvider, or move the method to another bean."));
    }

    private boolean isLocked(Method entry) {
        return leadsToAnotherBean() || proxies().anyMatch(proxy -> LockedChains.locks(proxy, entry));
    }

    /** As a scoped proxy does. That bean is audited whenever it is created. */
    boolean leadsToAnotherBean() {
        return proxies().anyMatch(proxy -> proxy.getTargetSource() instanceof AbstractBeanFactoryBasedTargetSource);
    }

    private Stream<AdvisedSupport> proxies() {
        return layers.stream().map(Proxies::configuration).filter(Objects::nonNull);
    }

    private static boolean canOverride(Class<?> subclass, Method method) {
        int modifiers = method.getModifiers();
        Class<?> declaring = method.getDeclaringClass();
        return (modifiers & LockedMethod.NOT_OVERRIDABLE) == 0
                && (Modifier.isPublic(modifiers) || Modifier.isProtected(modifiers)
                        || declaring.getClassLoader() == subclass.getClassLoader()
                                && declaring.getPackageName().equals(subclass.getPackageName()));
    }
}
