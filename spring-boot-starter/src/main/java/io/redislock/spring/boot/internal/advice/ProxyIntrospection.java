package io.redislock.spring.boot.internal.advice;

import java.lang.reflect.Field;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.SpringProxy;
import org.springframework.aop.framework.AdvisedSupport;
import org.springframework.aop.target.SingletonTargetSource;
import org.springframework.aot.hint.RuntimeHints;
import org.springframework.aot.hint.RuntimeHintsRegistrar;
import org.springframework.cglib.proxy.Callback;
import org.springframework.cglib.proxy.Dispatcher;
import org.springframework.cglib.proxy.Factory;
import org.springframework.util.ClassUtils;
import org.springframework.util.CollectionUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Reads the configuration and the target of a proxy. Spring's {@code Advised} interface is not enough for that, because
 * it does not expose the advisor chain factory, and opaque proxies do not implement it.
 */
public final class ProxyIntrospection implements RuntimeHintsRegistrar {

    private static final Class<?> SPRING_INVOCATION_HANDLER_CLASS = ClassUtils.resolveClassName(
            "org.springframework.aop.framework.JdkDynamicAopProxy", AdvisedSupport.class.getClassLoader());

    public static boolean isProxy(@Nullable Object bean) {
        return bean instanceof SpringProxy || bean instanceof Proxy;
    }

    /**
     * Returns the bean, followed by the target of each nested proxy, outermost first. The list ends at a proxy whose
     * target is not a fixed object, so no lazy or scoped target is created.
     */
    public static List<Object> unwrapLayers(Object bean) {
        List<Object> layers = new ArrayList<>();
        for (Object layer = bean; layer != null && !CollectionUtils.containsInstance(layers, layer);
                layer = findDirectTarget(layer)) {
            layers.add(layer);
        }
        return layers;
    }

    public static @Nullable AdvisedSupport findProxyConfiguration(Object bean) {
        // JDK proxies are tested first, because a JDK proxy also implements CGLIB's Factory if its target does.
        if (bean instanceof Proxy) {
            InvocationHandler handler = Proxy.getInvocationHandler(bean);
            return SPRING_INVOCATION_HANDLER_CLASS.isInstance(handler)
                    ? (AdvisedSupport) ReflectionUtils.getField(findConfigurationField(), handler) : null;
        }
        Callback[] callbacks =
                bean instanceof SpringProxy && bean instanceof Factory subclass ? subclass.getCallbacks() : null;
        // getCallbacks() returns null if the bean is a mock of a CGLIB proxy.
        return callbacks == null ? null : findProxyConfiguration(callbacks);
    }

    private static @Nullable AdvisedSupport findProxyConfiguration(Callback[] callbacks) {
        try {
            for (Callback callback : callbacks) {
                if (callback instanceof Dispatcher dispatcher
                        && dispatcher.loadObject() instanceof AdvisedSupport configuration) {
                    return configuration;
                }
            }
            return null;
        } catch (Exception unexpected) {
            throw new IllegalStateException("The configuration of a proxy cannot be read", unexpected);
        }
    }

    private static @Nullable Object findDirectTarget(Object layer) {
        AdvisedSupport configuration = findProxyConfiguration(layer);
        if (configuration != null) {
            return configuration.getTargetSource() instanceof SingletonTargetSource fixed ? fixed.getTarget() : null;
        }
        return layer instanceof Proxy ? findJdkProxyDelegate(layer) : null;
    }

    /**
     * Returns the target of a JDK proxy that Spring AOP did not create, or {@code null} if none is found. The target is
     * taken to be a field of the invocation handler whose value implements one of the proxy's interfaces. If several
     * fields qualify, a value that is itself a proxy is preferred.
     */
    private static @Nullable Object findJdkProxyDelegate(Object proxy) {
        InvocationHandler handler = Proxy.getInvocationHandler(proxy);
        List<Object> delegates = new ArrayList<>();
        try {
            ReflectionUtils.doWithFields(handler.getClass(), field -> {
                Object value = field.get(handler);
                if (value != proxy && Arrays.stream(proxy.getClass().getInterfaces())
                        .anyMatch(type -> type.isInstance(value) && type.getMethods().length > 0)) {
                    delegates.add(isProxy(value) ? 0 : delegates.size(), value);
                }
            }, field -> !Modifier.isStatic(field.getModifiers()) && field.trySetAccessible());
        } catch (IllegalStateException | LinkageError unreadable) {
            // A field of the handler has a type that is not on the class path.
            return null;
        }
        return delegates.isEmpty() ? null : delegates.get(0);
    }

    /** Searches the list by identity, because a proxy may forward {@code equals} to its target. */
    private static Field findConfigurationField() {
        Field field = Objects.requireNonNull(ReflectionUtils.findField(SPRING_INVOCATION_HANDLER_CLASS, null,
                AdvisedSupport.class));
        ReflectionUtils.makeAccessible(field);
        return field;
    }

    @Override
    public void registerHints(RuntimeHints hints, @Nullable ClassLoader loader) {
        hints.reflection().registerField(findConfigurationField());
    }
}
