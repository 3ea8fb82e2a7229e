package io.redislock.spring.boot.internal.coroutine;

import java.lang.reflect.Field;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.aot.hint.RuntimeHints;
import org.springframework.aot.hint.RuntimeHintsRegistrar;
import org.springframework.util.ReflectionUtils;
import reactor.core.publisher.MonoSink;

/**
 * Reads what was passed to {@link MonoSink#onDispose}. For {@code mono { }}, that is the coroutine's job, which neither
 * Reactor nor Kotlin exposes. This class can be loaded without Kotlin.
 */
public final class MonoSinkFields {

    private static final @Nullable Field CALLBACKS = findField("reactor.core.publisher.MonoCreate$DefaultMonoSink");
    private static final @Nullable Field ON_DISPOSE = findField("reactor.core.publisher.FluxCreate$SinkDisposable");

    private MonoSinkFields() {
    }

    static @Nullable Object readOnDispose(MonoSink<?> sink) {
        return read(ON_DISPOSE, read(CALLBACKS, sink));
    }

    private static @Nullable Object read(@Nullable Field field, @Nullable Object owner) {
        return field != null && field.getDeclaringClass().isInstance(owner) ? ReflectionUtils.getField(field, owner)
                : null;
    }

    private static @Nullable Field findField(String owner) {
        try {
            Field field = Class.forName(owner, false, MonoSink.class.getClassLoader()).getDeclaredField("disposable");
            return field.trySetAccessible() ? field : null;
        } catch (ReflectiveOperationException renamed) {
            return null;
        }
    }

    /** Keeps both fields readable in a native image. */
    public static final class NativeImageHints implements RuntimeHintsRegistrar {

        @Override
        public void registerHints(RuntimeHints hints, @Nullable ClassLoader loader) {
            Stream.of(CALLBACKS, ON_DISPOSE).filter(Objects::nonNull).forEach(hints.reflection()::registerField);
        }
    }
}
