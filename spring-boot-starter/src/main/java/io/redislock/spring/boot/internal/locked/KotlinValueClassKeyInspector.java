package io.redislock.spring.boot.internal.locked;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.List;
import java.util.stream.Stream;

import org.springframework.core.KotlinDetector;
import org.springframework.util.ReflectionUtils;

/**
 * Checks whether a boxed instance of a Kotlin value class appears in a lock key as {@code AccountId(v=7)} instead of as
 * its underlying value, {@code 7}.
 *
 * <p>Such a key is a mistake. Kotlin passes the underlying value to most methods, but uses a box in some places, such
 * as collections. Two methods can therefore build different keys for the same id, and would not exclude each other.
 *
 * @param box the boxed instance to look for in the keys
 */
record KotlinValueClassKeyInspector(Object box) {

    static boolean isValueClass(Class<?> type) {
        return KotlinDetector.isInlineClass(type);
    }

    /**
     * Returns whether any key contains an opening parenthesis. This is a cheap first test for a boxed value class in a
     * key, because Kotlin's generated {@code toString()} writes such a box as {@code AccountId(v=7)}.
     */
    static boolean anyKeyResemblesValueClass(List<String> keys) {
        return String.join("", keys).contains("(");
    }

    boolean isToStringInAnyKey(List<String> keys) {
        return keys.stream().anyMatch(key -> key.contains(box.toString()));
    }

    /**
     * Returns the field that holds the value inside the box. Returns nothing if the box and its value have the same
     * {@code toString()}, because they then give the same lock key.
     */
    Stream<Field> fieldsWithDifferentToString() {
        return Stream.of(box.getClass().getDeclaredFields())
                .filter(field -> !Modifier.isStatic(field.getModifiers()) && field.trySetAccessible())
                .filter(field -> !box.toString().equals(String.valueOf(ReflectionUtils.getField(field, box))));
    }
}
