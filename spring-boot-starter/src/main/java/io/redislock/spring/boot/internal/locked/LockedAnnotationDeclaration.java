package io.redislock.spring.boot.internal.locked;

import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.IntUnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Stream;

import io.redislock.spring.boot.Locked;
import org.springframework.aop.support.AopUtils;
import org.springframework.core.BridgeMethodResolver;
import org.springframework.core.annotation.MergedAnnotation;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.annotation.MergedAnnotations.SearchStrategy;
import org.springframework.util.ClassUtils;

/**
 * The {@link Locked} annotation that applies to a method of a class. The annotation is found in the way that Spring
 * finds {@code @Transactional}: on the most specific method, or else on a method that it overrides or implements.
 *
 * @param method the most specific declaration of the method. Bridge methods are passed over, because they lack
 *     parameter names and generic types.
 * @param annotatedMethod the method on which the annotation is written, which may be in a supertype
 */
public record LockedAnnotationDeclaration(Method method, Method annotatedMethod, Locked locked) {

    private static final Pattern LITERAL_OR_VARIABLE =
            Pattern.compile("'[^']*'|\"[^\"]*\"|#(\\p{javaJavaIdentifierPart}+)");
    private static final Pattern LITERAL_OR_SPACE = Pattern.compile("('[^']*'|\"[^\"]*\")|\\s+");

    /**
     * Returns whether this lock excludes every caller that the other would exclude. Key expressions are compared as
     * text, apart from whitespace and the names of their arguments.
     *
     * @param passed for each argument of the other method, its position among this one's, or else a negative number
     */
    public boolean coversLockOf(LockedAnnotationDeclaration other, List<Integer> passed) {
        return isAsStrictAs(other) && keysWithPositions(argumentPositions(), position -> position)
                .containsAll(other.keysWithPositions(other.argumentPositions(), passed::get));
    }

    /**
     * Compares two declarations of the same method. They may name their parameters differently, so {@code #id} also
     * matches {@code #orderId} if both name the parameter at the same position.
     */
    public boolean hasAllKeysOf(LockedAnnotationDeclaration other) {
        return normalizedKeyExpressions().containsAll(other.normalizedKeyExpressions())
                || keysWithPositionalArguments().containsAll(other.keysWithPositionalArguments());
    }

    public boolean isAsStrictAs(LockedAnnotationDeclaration other) {
        return locked.readLock() == other.locked.readLock() && locked.permits() == other.locked.permits()
                || !locked.readLock() && locked.permits() < 0;
    }

    public List<String> normalizedKeyExpressions() {
        return Stream.concat(Stream.of(locked.value()), Stream.of(locked.keys())).filter(key -> !key.isEmpty())
                .map(key -> LITERAL_OR_SPACE.matcher(key).replaceAll("$1")).toList();
    }

    private List<String> keysWithPositionalArguments() {
        return keysWithPositions(positionsIn(annotatedMethod), position -> position);
    }

    private List<String> keysWithPositions(Map<String, Integer> positions, IntUnaryOperator renumbering) {
        return normalizedKeyExpressions().stream().map(key -> LITERAL_OR_VARIABLE.matcher(key).replaceAll(found -> {
            Integer position = positions.get(found.group(1));
            return position == null ? "$0" : "#" + renumbering.applyAsInt(position);
        })).toList();
    }

    /** The argument that each variable of a key stands for. */
    Map<String, Integer> argumentPositions() {
        Map<String, Integer> found = positionsIn(method);
        List<String> annotatedNames = ParameterNames.of(annotatedMethod).orElse(List.of());
        annotatedNames.forEach(name -> found.putIfAbsent(name, found.get("a" + annotatedNames.indexOf(name))));
        return found;
    }

    /** Later entries win as in Spring's own expressions, where #p1 is the second argument even if the first is p1. */
    private static Map<String, Integer> positionsIn(Method method) {
        List<String> names = ParameterNames.of(method).orElse(List.of());
        Map<String, Integer> found = new HashMap<>();
        for (int i = 0; i < method.getParameterCount(); i++) {
            found.put("a" + i, i);
            found.put("p" + i, i);
            if (i < names.size()) {
                found.put(names.get(i), i);
            }
        }
        return found;
    }

    /** Includes inherited methods. The map's keys come from {@link #findMostSpecificMethod}. */
    public static Map<Method, LockedAnnotationDeclaration> findAllIn(Class<?> type) {
        Map<Method, LockedAnnotationDeclaration> found = new LinkedHashMap<>();
        for (Method method : MethodReflection.allMethodsInHierarchy(type)) {
            if (findLockedAnnotation(method).isPresent() && !MethodReflection.isCompilerGenerated(method)) {
                found.computeIfAbsent(findMostSpecificMethod(method, type), specific -> of(specific, method));
            }
        }
        return found;
    }

    /**
     * The result is the same whether the method is called through an interface, a superclass or a bridge method, so it
     * can serve as a map key.
     */
    public static Method findMostSpecificMethod(Method method, Class<?> type) {
        // The generated method of a JDK proxy or a lambda has no annotations, parameter names or generic types, so an
        // interface's declaration is used.
        if (Proxy.isProxyClass(type) || ClassUtils.isLambdaClass(type)) {
            Method called = BridgeMethodResolver.findBridgedMethod(method);
            return MethodReflection.allMethodsInHierarchy(type).stream()
                    .filter(other -> !other.isBridge() && MethodReflection.haveSameImplementation(called, other, type))
                    .reduce((one, other) -> isMoreSpecific(other, one) ? other : one).orElse(called);
        }
        // The inner call may find an inherited bridge method, and return the method that the bridge calls. A subclass
        // may override that method, and the outer call finds the override.
        return AopUtils.getMostSpecificMethod(AopUtils.getMostSpecificMethod(method, type), type);
    }

    private static boolean isMoreSpecific(Method one, Method other) {
        return one.getReturnType() == other.getReturnType()
                ? other.getDeclaringClass().isAssignableFrom(one.getDeclaringClass())
                : other.getReturnType().isAssignableFrom(one.getReturnType());
    }

    /**
     * The {@code fallback} is the annotated method, which is used if Spring finds no annotation for {@code specific}.
     * Spring does not recognize, for example, that a Kotlin {@code run(long)} implements a generic {@code run(T)}.
     */
    private static LockedAnnotationDeclaration of(Method specific, Method fallback) {
        MergedAnnotation<Locked> own = findLockedAnnotation(specific);
        MergedAnnotation<Locked> locked = own.isPresent() ? own : findLockedAnnotation(fallback);
        Method annotated = (Method) Objects.requireNonNull(locked.getSource());
        return new LockedAnnotationDeclaration(specific.isBridge() ? fallback : specific,
                annotated.isBridge() ? fallback : annotated, locked.synthesize());
    }

    private static MergedAnnotation<Locked> findLockedAnnotation(Method method) {
        return MergedAnnotations.from(method, SearchStrategy.TYPE_HIERARCHY).get(Locked.class);
    }
}
