package io.redislock.spring.boot.internal.locked;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;

import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import org.springframework.core.convert.TypeDescriptor;
import org.springframework.expression.TypeConverter;
import org.springframework.expression.spel.support.StandardTypeConverter;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * A SpEL type converter that records which values one evaluation of a key expression converts to text, so that mistakes
 * such as a null or a collection in the key can be reported. The finished key is not enough to detect them, because a
 * string argument may legitimately contain "null", commas or an "@".
 */
final class KeyExpressionMistakeDetector implements TypeConverter {

    private static final TypeConverter STANDARD_CONVERTER = new StandardTypeConverter();
    private static final Pattern LIKE_OBJECT_TO_STRING = Pattern.compile("[A-Z][\\w$/;]{0,100}+@[0-9a-f]");
    /**
     * The maximum number of objects that are examined in a search through the arguments and their contents. The object
     * graph may be large or cyclic.
     */
    private static final int MAX_SEARCHED_OBJECTS = 256;

    private final List<@Nullable Object> recordedValues = new ArrayList<>();
    private final Set<Class<?>> convertedTypes = new HashSet<>();
    private final boolean hasSingletonListLiteral;
    private boolean collectionJoined;

    /**
     * Creates a detector for one evaluation of a lock key's SpEL expression.
     *
     * @param hasSingletonListLiteral whether the expression has braces around a single value, as in <code>'order:' +
     *     {#id}</code>. SpEL reads that as a list, but the key comes out as intended. So the detector does not report a
     *     one-element list as a mistake in such an expression.
     */
    KeyExpressionMistakeDetector(boolean hasSingletonListLiteral) {
        this.hasSingletonListLiteral = hasSingletonListLiteral;
    }

    /** Records a method argument that the key expression has read. */
    void onArgumentRead(@Nullable Object argument) {
        recordedValues.add(argument);
    }

    @Override
    public boolean canConvert(@Nullable TypeDescriptor source, TypeDescriptor target) {
        if (source != null && target.getType() == String.class
                && !(hasSingletonListLiteral && List.class.isAssignableFrom(source.getType()))) {
            // SpEL is checking whether it can turn a value of this type into text. Record the type, so that the lock
            // key can later be checked for unsuitable values. Recording only in convertValue would miss types without a
            // converter, because SpEL calls their toString() directly.
            convertedTypes.add(source.getType());
        }
        return STANDARD_CONVERTER.canConvert(source, target);
    }

    @Override
    public @Nullable Object convertValue(
            @Nullable Object value, @Nullable TypeDescriptor source, TypeDescriptor target) {
        if (value instanceof String && target.getType() == String.class) {
            return value;
        }
        Object part = hasSingletonListLiteral && value instanceof List<?> list && list.size() == 1 ? list.get(0)
                : value;
        if (part != null && target.getType() == String.class) {
            recordedValues.add(part);
            convertedTypes.add(part.getClass());
            collectionJoined |= isCollectionOrArray(part.getClass());
        }
        return STANDARD_CONVERTER.convertValue(value, source, target);
    }

    /**
     * Returns whether the key expression seems to have concatenated a null value into the lock key. SpEL appends a null
     * without calling this type converter, so this method has to search the key for the text "null". That text may also
     * come from a legitimate string. So the result is false if the expression has read an argument that holds a string
     * containing "null".
     */
    boolean keyContainsNullValue(String key) {
        return key.contains("null") && reachableObjects().noneMatch(value ->
                value instanceof CharSequence text && text.toString().contains("null"));
    }

    /**
     * Returns whether the key expression seems to have converted a collection, array or map to text. The result can be
     * a false positive: SpEL also asks whether such a conversion is possible when it merely chooses among overloaded
     * methods, and that question is recorded too.
     */
    boolean mayHaveConvertedCollectionToText() {
        return anyConvertedTypeMatches(type -> isCollectionOrArray(type) || Map.class.isAssignableFrom(type));
    }

    /**
     * Returns whether the lock key contains the {@code toString()} text of a publisher, a future or a Kotlin coroutine
     * type. A key expression can put such text into the key in two ways, and this method checks both:
     * <ul>
     * <li>In {@code 'order:' + #mono}, SpEL converts the object to text. This detector records the type of each
     *     converted object during the evaluation, and this method looks through those types.
     * <li>In {@code #mono.toString()}, SpEL converts nothing. So this method also searches the key for the text of each
     *     asynchronous argument that the expression has read.
     * </ul>
     */
    boolean keyContainsAsyncValue(String key) {
        for (Object value : recordedValues) {
            if (value != null && isAsyncType(value.getClass()) && key.contains(value.toString())) {
                return true;
            }
        }
        return anyConvertedTypeMatches(KeyExpressionMistakeDetector::isAsyncType);
    }

    private static boolean isAsyncType(Class<?> type) {
        return Publisher.class.isAssignableFrom(type) || Future.class.isAssignableFrom(type)
                || type.getName().startsWith("kotlinx.coroutines.");
    }

    /**
     * Returns whether any type that SpEL may have converted to text passes the test. This runs for every call of a
     * locked method, so it avoids streams.
     */
    private boolean anyConvertedTypeMatches(Predicate<Class<?>> test) {
        for (Class<?> type : convertedTypes) {
            if (test.test(type)) {
                return true;
            }
        }
        return false;
    }

    /** Returns whether a collection or an array has definitely been converted to a single string. */
    boolean hasConvertedCollectionToText() {
        return collectionJoined;
    }

    /** Returns whether the type is a collection or an array. Byte and character arrays count as single values. */
    static boolean isCollectionOrArray(Class<?> type) {
        return Collection.class.isAssignableFrom(type)
                || type.isArray() && type != byte[].class && type != char[].class;
    }

    /**
     * Returns the classes whose instances appear in the key in the default form of {@link Object#toString}, such as
     * {@code Order@1b6d3586}. Instances that are nested in a record or a collection are found too.
     */
    List<Class<?>> findClassesWithoutToString(String key) {
        if (key.indexOf('@') < 0 || !LIKE_OBJECT_TO_STRING.matcher(key).find()) {
            return List.of();
        }
        return Stream.<Class<?>>concat(convertedTypes.stream(), reachableObjects().map(Object::getClass))
                .filter(type -> key.contains(type.getName() + "@") && usesObjectDefaultMethod(type, "toString"))
                .toList();
    }

    /**
     * Finds the Kotlin value classes that appear in a key as {@code AccountId(v=7)} instead of as their underlying
     * value, {@code 7}. For each one, returns the field that holds the underlying value.
     * {@link KotlinValueClassKeyInspector} explains why such a key is a mistake.
     */
    List<Field> findBoxedValueClassFields(List<String> keys) {
        // The code below searches the values that the key expression has used. To save work, skip that search unless
        // there is one of these signs that a lock key contains a Kotlin value class:
        // - SpEL has converted a value class to text while it built a key.
        // - A key contains a parenthesis, as in "AccountId(v=7)". This is the only sign if the key expression calls
        //   toString() itself, because SpEL then converts nothing.
        if (!KotlinValueClassKeyInspector.anyKeyResemblesValueClass(keys)
                && !anyConvertedTypeMatches(KotlinValueClassKeyInspector::isValueClass)) {
            return List.of();
        }
        return reachableObjects().filter(value -> KotlinValueClassKeyInspector.isValueClass(value.getClass()))
                .map(KotlinValueClassKeyInspector::new)
                .filter(box -> box.isToStringInAnyKey(keys))
                .flatMap(KotlinValueClassKeyInspector::fieldsWithDifferentToString)
                .toList();
    }

    private static boolean tryMakeInstanceFieldAccessible(Field field) {
        return !Modifier.isStatic(field.getModifiers()) && field.trySetAccessible();
    }

    private Stream<Object> reachableObjects() {
        List<@Nullable Object> found = new ArrayList<>(recordedValues);
        for (int i = 0; i < found.size(); i++) {
            Object value = found.get(i);
            if (value != null) {
                found.addAll(readContentsOrEmpty(value, Math.max(0, MAX_SEARCHED_OBJECTS - found.size())));
            }
        }
        return found.stream().filter(Objects::nonNull);
    }

    /** Returns whether the class inherits the named method from {@code Object} without overriding it. */
    static boolean usesObjectDefaultMethod(Class<?> type, String method) {
        return !type.isInterface() && !type.isPrimitive()
                && ClassUtils.getMethod(type, method).getDeclaringClass() == Object.class;
    }

    /**
     * Returns up to {@code limit} elements or field values of an object, or none if reading them fails. The contents
     * serve only to diagnose mistakes in a key, so a failure must not fail the locked call. The object may even be one
     * that the key expression never reads, such as a list that another thread is changing.
     */
    private static List<?> readContentsOrEmpty(Object value, int limit) {
        try {
            return readElementsOrFields(value).stream().limit(limit).toList();
        } catch (RuntimeException unreadable) {
            return List.of();
        }
    }

    private static Collection<?> readElementsOrFields(Object value) {
        if (value instanceof Object[] array) {
            return Arrays.asList(array);
        }
        if (value instanceof Optional<?> optional) {
            return optional.stream().toList();
        }
        if (value instanceof Collection<?> collection && isFromJdk(value)) {
            return collection;
        }
        if (value instanceof Map<?, ?> map && isFromJdk(value)) {
            return List.of(map.keySet(), map.values());
        }
        List<@Nullable Object> fields = new ArrayList<>();
        ReflectionUtils.doWithFields(value.getClass(), field -> fields.add(field.get(value)),
                KeyExpressionMistakeDetector::tryMakeInstanceFieldAccessible);
        return fields;
    }

    /**
     * Returns whether the value's class belongs to the JDK. Only the JDK's collections are iterated over, because
     * iterating over any other collection might load it from a database.
     */
    private static boolean isFromJdk(Object value) {
        return value.getClass().getClassLoader() == null;
    }
}
