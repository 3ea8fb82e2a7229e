package io.redislock.reactor.internal.work;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Subscriber;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.core.Scannable;
import reactor.core.publisher.Mono;

/**
 * Walks a pipeline that has been subscribed to. Reactor's operators name their neighbors through {@link Scannable}.
 * Those of MDC hooks, tracing agents and Resilience4j do not, so the walk follows their only field of the neighbor's
 * type. In a native image, it ends at such an operator unless the application has registered its fields.
 */
public enum SubscriberChain {
    DOWNSTREAM(Scannable.Attr.ACTUAL, Subscriber.class),
    UPSTREAM(Scannable.Attr.PARENT, Subscription.class);

    /** Enough for a request under several hooks. It also ends a walk that goes in a circle. */
    private static final int MAX_STEPS = 500;

    @SuppressWarnings("ImmutableEnumChecker") // An attribute is a constant.
    private final Scannable.Attr<?> neighbor;
    @SuppressWarnings("ImmutableEnumChecker") // It is only a cache.
    private final ClassValue<List<Field>> neighborFields;

    SubscriberChain(Scannable.Attr<?> neighbor, Class<?> neighborType) {
        this.neighbor = neighbor;
        this.neighborFields = new ClassValue<>() {
            @Override
            protected List<Field> computeValue(Class<?> operator) {
                return Stream.<Class<?>>iterate(operator, Objects::nonNull, Class::getSuperclass)
                        .flatMap(type -> Stream.of(type.getDeclaredFields()))
                        .filter(field -> neighborType.isAssignableFrom(field.getType())
                                && !Modifier.isStatic(field.getModifiers()) && field.trySetAccessible())
                        .toList();
            }
        };
    }

    /** As {@code Mono.defer}, for a source that depends on its subscriber. */
    public static <T> Mono<T> defer(Function<CoreSubscriber<?>, Mono<T>> source) {
        return new Mono<>() {
            @Override
            public void subscribe(CoreSubscriber<? super T> actual) {
                source.apply(actual).subscribe(actual);
            }
        };
    }

    /** Whether a chain with this last subscriber was started with {@code subscribe()}, or as Spring's listener. */
    public static boolean isJob(Object last) {
        String type = last.getClass().getName();
        return type.startsWith("reactor.core.publisher.Lambda") || type.endsWith("$EventPublicationSubscriber");
    }

    public static boolean isOfBlock(Object last) {
        return last.getClass().getName().startsWith("reactor.core.publisher.Blocking");
    }

    /** Returns the first link that matches, or else the last one that can be reached, which is not tested. */
    public Object walkUntil(Object start, Predicate<Object> sought) {
        Object link = start;
        try {
            for (int step = 0; step < MAX_STEPS; step++) {
                Object next = neighborOf(link);
                if (next == null || sought.test(link)) {
                    break;
                }
                link = next;
            }
        } catch (Throwable ofForeignOperator) {
            // The chain ends here. The signal must be delivered all the same.
        }
        return link;
    }

    private @Nullable Object neighborOf(Object link) throws IllegalAccessException {
        if (link instanceof Scannable operator) {
            return operator.scanUnsafe(neighbor);
        }
        List<Field> fields = neighborFields.get(link.getClass());
        return fields.size() == 1 ? fields.get(0).get(link) : null;
    }
}
