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
 * Records what one evaluation of a key turns into text. The key alone does not tell: a string argument may contain
 * "null", commas or an "@" in its own right.
 */
final class LockedKeyParts implements TypeConverter {

    private static final TypeConverter STANDARD = new StandardTypeConverter();
    private static final Pattern LIKE_OBJECT_TO_STRING = Pattern.compile("[A-Z][\\w$/;]{0,100}+@[0-9a-f]");
    /** Bounds the search through arguments, which may be large or cyclic. */
    private static final int MAX_SEARCHED = 256;

    private final List<@Nullable Object> values = new ArrayList<>();
    private final Set<Class<?>> converted = new HashSet<>();
    private final boolean hasBraces;
    private boolean joined;

    /** @param hasBraces whether the expression itself makes a list of one, which stands for its element */
    LockedKeyParts(boolean hasBraces) {
        this.hasBraces = hasBraces;
    }

    /** The expression has read this argument. */
    void read(@Nullable Object argument) {
        values.add(argument);
    }

    @Override
    public boolean canConvert(@Nullable TypeDescriptor source, TypeDescriptor target) {
        if (source != null && target.getType() == String.class
                && !(hasBraces && List.class.isAssignableFrom(source.getType()))) {
            converted.add(source.getType()); // without a converter, the expression calls toString itself
        }
        return STANDARD.canConvert(source, target);
    }

    @Override
    public @Nullable Object convertValue(
            @Nullable Object value, @Nullable TypeDescriptor source, TypeDescriptor target) {
        if (value instanceof String && target.getType() == String.class) {
            return value;
        }
        Object part = hasBraces && value instanceof List<?> list && list.size() == 1 ? list.get(0) : value;
        if (part != null && target.getType() == String.class) {
            values.add(part);
            converted.add(part.getClass());
            joined |= isSeveral(part.getClass());
        }
        return STANDARD.convertValue(value, source, target);
    }

    /** Whether the key has a "null" that no text in the arguments accounts for. A null passes no converter. */
    boolean hasNull(String key) {
        return key.contains("null") && reachable().noneMatch(value ->
                value instanceof CharSequence text && text.toString().contains("null"));
    }

    /** Whether several values seem to have been joined. Choosing among overloaded methods can look the same. */
    boolean hasCollection() {
        return anyConverted(type -> isSeveral(type) || Map.class.isAssignableFrom(type));
    }

    /** An explicit {@code toString()} passes no converter. */
    boolean hasPublisher(String key) {
        for (Object value : values) {
            if (value != null && isLater(value.getClass()) && key.contains(value.toString())) {
                return true;
            }
        }
        return anyConverted(LockedKeyParts::isLater);
    }

    private static boolean isLater(Class<?> type) {
        return Publisher.class.isAssignableFrom(type) || Future.class.isAssignableFrom(type)
                || type.getName().startsWith("kotlinx.coroutines.");
    }

    /** Without a stream, because every call of a locked method asks. */
    private boolean anyConverted(Predicate<Class<?>> test) {
        for (Class<?> type : converted) {
            if (test.test(type)) {
                return true;
            }
        }
        return false;
    }

    /** Whether several values were certainly joined. */
    boolean hasJoined() {
        return joined;
    }

    /** Whether this is a collection or an array. An array of bytes or characters counts as one value. */
    static boolean isSeveral(Class<?> type) {
        return Collection.class.isAssignableFrom(type)
                || type.isArray() && type != byte[].class && type != char[].class;
    }

    /** The classes that {@link Object#toString} wrote into the key, also from within a record or a collection. */
    List<Class<?>> withoutToString(String key) {
        if (key.indexOf('@') < 0 || !LIKE_OBJECT_TO_STRING.matcher(key).find()) {
            return List.of();
        }
        return Stream.<Class<?>>concat(converted.stream(), reachable().map(Object::getClass))
                .filter(type -> key.contains(type.getName() + "@") && inherits(type, "toString")).toList();
    }

    /** The property of each {@link BoxedValue} that has put other text in a key than its underlying value would. */
    List<Field> boxed(List<String> keys) {
        // An explicit toString() passes no converter, so the keys are asked too.
        if (!BoxedValue.mayBeIn(keys) && !anyConverted(BoxedValue::isBox)) {
            return List.of();
        }
        return reachable().filter(value -> BoxedValue.isBox(value.getClass()))
                .map(BoxedValue::new)
                .filter(box -> box.isIn(keys))
                .flatMap(BoxedValue::propertiesWithOtherText)
                .toList();
    }

    private static boolean isReadable(Field field) {
        return !Modifier.isStatic(field.getModifiers()) && field.trySetAccessible();
    }

    private Stream<Object> reachable() {
        List<@Nullable Object> found = new ArrayList<>(values);
        for (int i = 0; i < found.size(); i++) {
            Object value = found.get(i);
            if (value != null) {
                found.addAll(readableContents(value, Math.max(0, MAX_SEARCHED - found.size())));
            }
        }
        return found.stream().filter(Objects::nonNull);
    }

    /** Whether the class has this method from {@code Object}. */
    static boolean inherits(Class<?> type, String method) {
        return !type.isInterface() && !type.isPrimitive()
                && ClassUtils.getMethod(type, method).getDeclaringClass() == Object.class;
    }

    /** The search reaches what the key never reads, such as a list that another thread is changing. */
    private static List<?> readableContents(Object value, int limit) {
        try {
            return contents(value).stream().limit(limit).toList();
        } catch (RuntimeException unreadable) {
            return List.of();
        }
    }

    private static Collection<?> contents(Object value) {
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
                LockedKeyParts::isReadable);
        return fields;
    }

    /** Iterating over another collection might load it from a database. */
    private static boolean isFromJdk(Object value) {
        return value.getClass().getClassLoader() == null;
    }
}
