package io.redislock.spring.boot.internal.locked;

import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.util.Arrays;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.springframework.core.KotlinDetector;
import org.springframework.core.KotlinReflectionParameterNameDiscoverer;
import org.springframework.core.ResolvableType;
import org.springframework.util.ClassUtils;

/** Reflection helpers that list and compare the methods of a class hierarchy. They do not read annotations. */
public final class MethodReflection {

    private MethodReflection() {
    }

    /**
     * Returns the class, its superclasses and then all of their interfaces. Types that a user cannot have annotated are
     * left out: {@code Object}, {@code Proxy}, and the generated classes of proxies and lambdas.
     */
    public static Set<Class<?>> typeHierarchy(Class<?> type) {
        Set<Class<?>> types = new LinkedHashSet<>();
        for (Class<?> next = ClassUtils.getUserClass(type); next != null; next = next.getSuperclass()) {
            types.add(next);
        }
        List.copyOf(types).forEach(next -> addInterfaces(next, types));
        types.removeIf(next -> next == Object.class || next == Proxy.class || Proxy.isProxyClass(next)
                || ClassUtils.isLambdaClass(next));
        return types;
    }

    /** Compares by name, so the classes need not be on the class path. */
    public static boolean extendsAny(Class<?> type, Collection<String> classNames) {
        return typeHierarchy(type).stream().map(Class::getName).anyMatch(classNames::contains);
    }

    private static void addInterfaces(Class<?> type, Set<Class<?>> types) {
        for (Class<?> next : type.getInterfaces()) {
            if (types.add(next)) {
                addInterfaces(next, types);
            }
        }
    }

    public static List<Method> allMethodsInHierarchy(Class<?> type) {
        return typeHierarchy(type).stream().flatMap(MethodReflection::declaredMethodsOrEmpty).toList();
    }

    private static Stream<Method> declaredMethodsOrEmpty(Class<?> type) {
        try {
            return Arrays.stream(type.getDeclaredMethods());
        } catch (LinkageError unreadable) {
            // A method signature names a class that is missing from the class path, so reflection cannot list the
            // methods. LockedAnnotationScanner looks for @Locked in the class file of such a type instead.
            return Stream.empty();
        }
    }

    /** Returns whether calls to the two methods on an instance of {@code type} run the same code. */
    public static boolean haveSameImplementation(Method one, Method other, Class<?> type) {
        if (!one.getName().equals(other.getName()) || one.getParameterCount() != other.getParameterCount()) {
            return false;
        }
        if (one.getDeclaringClass() == other.getDeclaringClass() || !isVirtual(one) || !isVirtual(other)) {
            return one.equals(other);
        }
        return IntStream.range(0, one.getParameterCount()).allMatch(index ->
                one.getParameterTypes()[index] == other.getParameterTypes()[index]
                        || matchesGenericParameter(one, other, index, type)
                        || matchesGenericParameter(other, one, index, type));
    }

    public static boolean isVirtual(Method method) {
        return (method.getModifiers() & (Modifier.PRIVATE | Modifier.STATIC)) == 0;
    }

    public static boolean isOverridable(Method method) {
        return isVirtual(method) && !Modifier.isFinal(method.getModifiers());
    }

    /**
     * Compares a parameter after resolving type variables for {@code type}. For example, {@code run(Long)} matches
     * {@code run(T)} if {@code type} binds {@code T} to {@code Long}. In a Kotlin class, {@code run(long)} matches too,
     * because Kotlin uses a primitive where it can.
     */
    private static boolean matchesGenericParameter(Method method, Method generic, int index, Class<?> type) {
        if (generic.getGenericParameterTypes()[index] instanceof Class) {
            return false;
        }
        Class<?> own = ResolvableType.forMethodParameter(method, index, type).toClass();
        return ResolvableType.forMethodParameter(generic, index, type).toClass()
                == (KotlinDetector.isKotlinType(method.getDeclaringClass())
                        ? ClassUtils.resolvePrimitiveIfNecessary(own) : own);
    }

    /** A generated method only forwards to another method, and carries copies of its annotations. */
    public static boolean isCompilerGenerated(Method method) {
        return method.isBridge() || method.isSynthetic() && Modifier.isStatic(method.getModifiers())
                || isKotlinJvmOverload(method);
    }

    /**
     * {@code @JvmOverloads} is not retained at run time, so its overloads are recognized by their traits. The last test
     * shows that Kotlin's reflection does not know the method as a function.
     */
    private static boolean isKotlinJvmOverload(Method method) {
        return Modifier.isFinal(method.getModifiers()) && !Modifier.isStatic(method.getModifiers())
                && ParameterNames.isKnownToKotlin(method)
                && declaredMethodsOrEmpty(method.getDeclaringClass())
                        .anyMatch(other -> other.getName().equals(method.getName() + "$default"))
                && new KotlinReflectionParameterNameDiscoverer().getParameterNames(method) == null;
    }
}
