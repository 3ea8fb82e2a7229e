package io.redislock.reactor.internal.work;

import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.CoreSubscriber;
import reactor.core.Scannable;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * Recognizes an acquisition that is the resource of Reactor's own {@code usingWhen}. Its handle protects work and will
 * be released, so it is renewed and awaited like the lock of {@code withLock}. Renewing bare handles too
 * would keep the key of every handle that an operator has dropped.
 *
 * <p>{@code usingWhen} leaves no trace in the context, so it is found in the chain of subscribers. The subscribers of
 * its work lead past the one that is sought here, so a lock that the work acquires stays bare.
 */
public enum ReactorUsingWhen {

    MONO("reactor.core.publisher.MonoUsingWhen$ResourceSubscriber"),
    FLUX("reactor.core.publisher.FluxUsingWhen$ResourceSubscriber");

    /** Enough for decorators, retries and hooks. A bare acquisition pays for each step. */
    private static final int MAX_STEPS = 100;

    private final String subscriberClass;

    ReactorUsingWhen(String subscriberClass) {
        this.subscriberClass = subscriberClass;
    }

    /** Subscribes each subscriber directly to one of the two acquisitions, and so drops no lock. */
    public static <T> Mono<T> choose(Supplier<Mono<T>> asResource, Mono<T> bare) {
        return new Mono<>() {
            @Override
            public void subscribe(CoreSubscriber<? super T> actual) {
                ReactorUsingWhen owner = find(actual);
                (owner == null ? bare
                        : asResource.get().contextWrite(context -> context.put(ReactorUsingWhen.class, owner)))
                        .subscribe(actual);
            }
        };
    }

    /** Returns {@code null} for an acquisition whose handle is bare, or belongs to a {@link WorkScope}. */
    public static @Nullable ReactorUsingWhen of(ContextView acquisition) {
        return acquisition.getOrDefault(ReactorUsingWhen.class, null);
    }

    private static @Nullable ReactorUsingWhen find(Object subscriber) {
        Object next = subscriber;
        try {
            for (int step = 0; step < MAX_STEPS && next instanceof Scannable link; step++) {
                String name = link.getClass().getName();
                if (name.equals(MONO.subscriberClass) || name.equals(FLUX.subscriberClass)) {
                    return name.equals(MONO.subscriberClass) ? MONO : FLUX;
                }
                next = link.scanUnsafe(Scannable.Attr.ACTUAL);
            }
        } catch (RuntimeException ofForeignSubscriber) {
            // The chain ends here.
        }
        return null;
    }
}
