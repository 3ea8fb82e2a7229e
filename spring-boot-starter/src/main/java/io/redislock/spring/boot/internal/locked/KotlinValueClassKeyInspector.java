package io.redislock.spring.boot.internal.locked;

import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

import kotlin.jvm.JvmInline;
import org.springframework.core.KotlinDetector;
import org.springframework.core.NativeDetector;
import org.springframework.util.ReflectionUtils;

/**
 * Checks whether a boxed instance of a Kotlin value class appears in a key as {@code AccountId(v=7)} instead of as its
 * underlying value, {@code 7}.
 *
 * <p>Such a key is a mistake. Kotlin passes the underlying value to most methods, but uses a box in some places, such
 * as collections. Two methods can therefore build different keys for the same id, and would not exclude each other.
 * Nor would a method that gets the underlying value, and code that concatenates the box.
 */
record KotlinValueClassKeyInspector(Object box) {

    /** Spring has such a method, but an unsupported older version would then start, and fail every call. */
    static boolean isValueClass(Class<?> type) {
        return KotlinDetector.isKotlinType(type) && type.isAnnotationPresent(JvmInline.class);
    }

    /** Finds the value class of a part of a key such as {@code #id} or {@code #order?.id}, if it has one. */
    static Optional<Class<?>> findDeclaredValueClass(Method method, Map<String, Integer> positions, String part) {
        List<String> path = List.of(part.split("^#|\\??\\."));
        Integer position = path.size() > 1 && path.get(0).isEmpty() ? positions.get(path.get(1)) : null;
        return position == null || !ParameterNames.isKnownToKotlin(method) || NativeDetector.inNativeImage()
                ? Optional.empty() : ParameterNames.Kotlin.classOf(method, position, path.subList(2, path.size()))
                        .filter(KotlinValueClassKeyInspector::isValueClass);
    }

    /** Kotlin compiles the {@code toString()} of a value class to a static method of the underlying value. */
    static boolean printsOtherText(Class<?> type, Object underlying) {
        Method toString = ReflectionUtils.findMethod(type, "toString-impl", (Class<?>[]) null);
        try {
            return toString != null && toString.trySetAccessible()
                    && !underlying.toString().equals(toString.invoke(null, underlying));
        } catch (ReflectiveOperationException | IllegalArgumentException boxedOrUnusable) {
            return false;
        }
    }

    /** A box that has the same {@code toString()} as its value gives the same key, and is no mistake. */
    Stream<Field> fieldsWithDifferentToString() {
        return Stream.of(box.getClass().getDeclaredFields())
                .filter(KeyExpressionMistakeDetector::tryMakeInstanceFieldAccessible)
                .filter(field -> !box.toString().equals(String.valueOf(ReflectionUtils.getField(field, box))));
    }
}
