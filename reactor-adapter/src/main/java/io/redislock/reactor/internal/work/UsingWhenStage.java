package io.redislock.reactor.internal.work;

import java.lang.reflect.Field;
import org.jspecify.annotations.Nullable;
import reactor.core.Scannable;
import reactor.core.publisher.Operators;

/**
 * How far one subscription to Reactor's own {@code usingWhen} has come. {@link Scannable} shows neither the subscriber
 * of the work nor the start of the clean-up, so two private fields are read. Without them, the work never seems to end.
 */
enum UsingWhenStage {

    /** Reactor does not tell a resource that is still to come from one that never will. */
    AWAITING_RESOURCE,
    WORKING,
    /** After a cancel, Reactor does not show the end of the clean-up, so this stage is the last. */
    CLEANING_UP,
    ENDED;

    static final @Nullable Field WORK_SUBSCRIBER = find(Operators.DeferredSubscription.class.getName(), "s");
    static final @Nullable Field CLEAN_UP_KIND =
            find("reactor.core.publisher.FluxUsingWhen$UsingWhenSubscriber", "callbackApplied");

    static UsingWhenStage of(Scannable resourceSubscriber) {
        if (!Boolean.TRUE.equals(resourceSubscriber.scanUnsafe(Scannable.Attr.TERMINATED))) {
            return AWAITING_RESOURCE;
        }
        if (read(WORK_SUBSCRIBER, resourceSubscriber) instanceof Scannable work
                && read(CLEAN_UP_KIND, work) instanceof Integer kind && kind != 0) {
            return Boolean.TRUE.equals(work.scanUnsafe(Scannable.Attr.TERMINATED)) ? ENDED : CLEANING_UP;
        }
        return WORKING;
    }

    private static @Nullable Field find(String type, String name) {
        try {
            Field field = Class.forName(type, false, Operators.class.getClassLoader()).getDeclaredField(name);
            return field.trySetAccessible() ? field : null;
        } catch (ReflectiveOperationException changed) {
            return null;
        }
    }

    private static @Nullable Object read(@Nullable Field field, Object subscriber) {
        try {
            return field == null ? null : field.get(subscriber);
        } catch (IllegalAccessException | IllegalArgumentException changed) {
            return null;
        }
    }
}
