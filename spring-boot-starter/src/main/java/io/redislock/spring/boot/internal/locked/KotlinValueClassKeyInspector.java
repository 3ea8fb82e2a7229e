package io.redislock.spring.boot.internal.locked;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.List;
import java.util.stream.Stream;

import org.springframework.core.KotlinDetector;
import org.springframework.util.ReflectionUtils;

/**
 * A boxed instance of a Kotlin value class. Kotlin passes the underlying value where it can, and a box elsewhere, for
 * example in a collection. The same id can therefore appear as {@code 7} in the key of one method and as
 * {@code AccountId(v=7)} in the key of another, so that the two methods take different locks.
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
     * Returns the field that holds the value inside this Kotlin value class. Returns nothing if the object and its
     * value have the same {@code toString()}, because they then give the same lock key.
     */
    Stream<Field> fieldsWithDifferentToString() {
        return Stream.of(box.getClass().getDeclaredFields())
                .filter(field -> !Modifier.isStatic(field.getModifiers()) && field.trySetAccessible())
                .filter(field -> !box.toString().equals(String.valueOf(ReflectionUtils.getField(field, box))));
    }
}
