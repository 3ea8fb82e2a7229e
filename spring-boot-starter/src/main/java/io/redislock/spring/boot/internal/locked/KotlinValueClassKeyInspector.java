package io.redislock.spring.boot.internal.locked;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.List;
import java.util.stream.Stream;

import kotlin.jvm.JvmInline;
import org.springframework.core.KotlinDetector;
import org.springframework.util.ReflectionUtils;

/**
 * Checks whether a boxed instance of a Kotlin value class appears in a key as {@code AccountId(v=7)} instead of as its
 * underlying value, {@code 7}.
 *
 * <p>Such a key is a mistake. Kotlin passes the underlying value to most methods, but uses a box in some places, such
 * as collections. Two methods can therefore build different keys for the same id, and would not exclude each other.
 */
record KotlinValueClassKeyInspector(Object box) {

    /** Spring has a method for this, but not yet in Spring Boot 3.2.0. */
    static boolean isValueClass(Class<?> type) {
        return KotlinDetector.isKotlinType(type) && type.isAnnotationPresent(JvmInline.class);
    }

    /** A cheap first test, which looks for the parenthesis of Kotlin's generated {@code toString()}. */
    static boolean anyKeyResemblesValueClass(List<String> keys) {
        return String.join("", keys).contains("(");
    }

    boolean isToStringInAnyKey(List<String> keys) {
        return keys.stream().anyMatch(key -> key.contains(box.toString()));
    }

    /** A box that has the same {@code toString()} as its value gives the same key, and is no mistake. */
    Stream<Field> fieldsWithDifferentToString() {
        return Stream.of(box.getClass().getDeclaredFields())
                .filter(field -> !Modifier.isStatic(field.getModifiers()) && field.trySetAccessible())
                .filter(field -> !box.toString().equals(String.valueOf(ReflectionUtils.getField(field, box))));
    }
}
