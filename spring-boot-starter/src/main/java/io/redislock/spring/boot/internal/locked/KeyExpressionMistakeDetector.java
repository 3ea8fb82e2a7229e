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
    /** Bounds the search through the arguments, whose object graph may be large or cyclic. */
    private static final int MAX_SEARCHED_OBJECTS = 256;

    private final List<@Nullable Object> recordedValues = new ArrayList<>();
    private final Set<Class<?>> convertedTypes = new HashSet<>();
    private final boolean hasSingletonListLiteral;
    private boolean collectionJoined;
    private @Nullable Class<?> enumWithOtherText;

    /**
     * Creates a detector for one evaluation.
     *
     * @param hasSingletonListLiteral whether the expression has braces around a single value, as in <code>'order:' +
     *     {#id}</code>. SpEL reads that as a list, but the key comes out as intended, so a list of one element is then
     *     no mistake.
     */
    KeyExpressionMistakeDetector(boolean hasSingletonListLiteral) {
        this.hasSingletonListLiteral = hasSingletonListLiteral;
    }

    void onArgumentRead(@Nullable Object argument) {
        recordedValues.add(argument);
    }

    @Override
    public boolean canConvert(@Nullable TypeDescriptor source, TypeDescriptor target) {
        if (source != null && target.getType() == String.class
                && !(hasSingletonListLiteral && List.class.isAssignableFrom(source.getType()))) {
            // Recording only in convertValue would miss types without a converter, because SpEL calls their toString()
            // directly.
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
            if (part instanceof Enum<?> constant && hasOtherTextThanName(constant)) {
                enumWithOtherText = constant.getDeclaringClass();
            }
        }
        return STANDARD_CONVERTER.convertValue(value, source, target);
    }

    private static boolean hasOtherTextThanName(Enum<?> constant) {
        try {
            return !constant.name().equals(constant.toString());
        } catch (RuntimeException unusable) {
            // The key does not need toString(), so its failure must not fail the call.
            return false;
        }
    }

    /** SpEL converts an enum to its name, whereas a concatenation in Java or Kotlin uses its {@code toString()}. */
    Optional<Class<?>> findEnumWithOtherText() {
        return Optional.ofNullable(enumWithOtherText);
    }

    /**
     * SpEL appends a null without calling this converter, so the key is searched for the text "null". That text is
     * excused if a recorded value holds a string that contains it.
     */
    boolean keyContainsNullValue(String key) {
        return key.contains("null") && reachableObjects().noneMatch(value ->
                value instanceof CharSequence text && text.toString().contains("null"));
    }

    /**
     * The result can be a false positive, because SpEL also asks whether a conversion is possible when it merely
     * chooses among overloaded methods.
     */
    boolean mayHaveConvertedCollectionToText() {
        return anyConvertedTypeMatches(type -> isCollectionOrArray(type) || Map.class.isAssignableFrom(type));
    }

    /**
     * In {@code 'order:' + #mono}, SpEL converts the object, so its type is recorded. In {@code #mono.toString()}, SpEL
     * converts nothing, so the key is also searched for the text of each asynchronous argument.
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

    /** This runs for every call of a locked method, so it avoids streams. */
    private boolean anyConvertedTypeMatches(Predicate<Class<?>> test) {
        for (Class<?> type : convertedTypes) {
            if (test.test(type)) {
                return true;
            }
        }
        return false;
    }

    boolean hasConvertedCollectionToText() {
        return collectionJoined;
    }

    /** Byte and character arrays count as single values. */
    static boolean isCollectionOrArray(Class<?> type) {
        return Collection.class.isAssignableFrom(type)
                || type.isArray() && type != byte[].class && type != char[].class;
    }

    /** Finds the classes that appear in the key like {@code Order@1b6d3586}, even from within another object. */
    List<Class<?>> findClassesWithoutToString(String key) {
        if (!resemblesObjectToString(key)) {
            return List.of();
        }
        return Stream.<Class<?>>concat(convertedTypes.stream(), reachableObjects().map(Object::getClass))
                .filter(type -> key.contains(type.getName() + "@") && usesObjectDefaultMethod(type, "toString"))
                .toList();
    }

    /** Some classes print their identity hash in a {@code toString()} of their own, such as protobuf's ByteString. */
    List<Class<?>> findClassesWithIdentityHash(String key) {
        if (!resemblesObjectToString(key)) {
            return List.of();
        }
        return reachableObjects()
                .filter(value -> key.contains("@" + Integer.toHexString(System.identityHashCode(value))))
                .<Class<?>>map(Object::getClass).toList();
    }

    private static boolean resemblesObjectToString(String key) {
        return key.indexOf('@') >= 0 && LIKE_OBJECT_TO_STRING.matcher(key).find();
    }

    /**
     * Returns the underlying field of each value class whose box {@link KotlinValueClassKeyInspector} finds in a key.
     */
    List<Field> findBoxedValueClassFields(List<String> keys) {
        // The search is skipped without a sign of a value class. If the expression calls toString() itself, SpEL
        // converts nothing, and the only sign is the parenthesis of Kotlin's generated text.
        if (!String.join("", keys).contains("(")
                && !anyConvertedTypeMatches(KotlinValueClassKeyInspector::isValueClass)) {
            return List.of();
        }
        return reachableObjects().filter(value -> KotlinValueClassKeyInspector.isValueClass(value.getClass()))
                .filter(box -> keys.stream().anyMatch(key -> key.contains(box.toString())))
                .map(KotlinValueClassKeyInspector::new)
                .flatMap(KotlinValueClassKeyInspector::fieldsWithDifferentToString)
                .toList();
    }

    static boolean tryMakeInstanceFieldAccessible(Field field) {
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

    static boolean usesObjectDefaultMethod(Class<?> type, String method) {
        return !type.isInterface() && !type.isPrimitive()
                && ClassUtils.getMethod(type, method).getDeclaringClass() == Object.class;
    }

    /**
     * The contents serve only for diagnosis, so a failure to read them must not fail the call. The expression may not
     * even read the object, which could be a list that another thread is changing.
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

    /** Iterating over a collection that is not the JDK's might load it from a database. */
    private static boolean isFromJdk(Object value) {
        return value.getClass().getClassLoader() == null;
    }
}
