package io.redislock.spring.boot.internal.locked;

import java.lang.reflect.Method;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.springframework.core.BridgeMethodResolver;

/**
 * Warns of a Kotlin override that has a value class in place of a type parameter. Kotlin adds a suffix to its name, and
 * a bridge method under the plain name calls it on {@code this}. Spring takes the two for unrelated methods, so an
 * annotation on one does not lock the calls of the other.
 */
public final class ValueClassOverrideWarning {

    private ValueClassOverrideWarning() {
    }

    /** @param subclassed whether the proxy is a subclass. Any other can be called only through its interfaces. */
    public static void logIfSomeCallsAreUnlocked(Class<?> type, boolean subclassed,
            Map<Method, LockedAnnotationDeclaration> locks,
            Function<LockedAnnotationDeclaration, LockedMethodWarnings> warnings) {
        List<Method> methods = MethodReflection.allMethodsInHierarchy(type);
        for (Method bridge : methods.stream().filter(Method::isBridge).toList()) {
            for (Method override : methods.stream().filter(method -> isCalledBy(bridge, method)).toList()) {
                var generic = locks.get(LockedAnnotationDeclaration.findMostSpecificMethod(bridge, type));
                var direct = locks.get(LockedAnnotationDeclaration.findMostSpecificMethod(override, type));
                if (generic == null && direct != null) {
                    warn(warnings.apply(direct), type, "calls through the generic supertype");
                } else if (generic != null && direct == null && subclassed) {
                    warn(warnings.apply(generic), type, "direct calls of that override");
                }
            }
        }
    }

    private static boolean isCalledBy(Method bridge, Method method) {
        return method.getName().startsWith(bridge.getName() + "-") && !method.isSynthetic()
                && method.getDeclaringClass() == bridge.getDeclaringClass()
                && method.getParameterCount() == bridge.getParameterCount()
                && BridgeMethodResolver.findBridgedMethod(bridge).isBridge();
    }

    private static void warn(LockedMethodWarnings warnings, Class<?> type, String unlockedCalls) {
        warnings.warnUnlessSuppressed(LockedMethodWarnings.SELF_CALL,
                "the override in " + type.getSimpleName() + " has a value class in place of a type parameter, so "
                        + unlockedCalls + " run without the lock",
                "Lock in the function's body instead.");
    }
}
