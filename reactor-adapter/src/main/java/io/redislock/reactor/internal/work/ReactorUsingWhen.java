package io.redislock.reactor.internal.work;

import io.redislock.LockOptions;
import io.redislock.reactor.internal.thread.AsyncLogger;
import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import reactor.core.CoreSubscriber;
import reactor.core.Scannable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * The subscription to Reactor's own {@code usingWhen} whose resource an acquisition is. Once it has the handle, that
 * protects work and will be released, so it is renewed and awaited. Until then it is bare, because an operator in
 * between may drop it.
 *
 * <p>{@code usingWhen} leaves no trace in the context, so it is found in the chain of subscribers. The subscribers of
 * its work lead past the one that is sought here, so a lock that the work acquires stays bare.
 */
public final class ReactorUsingWhen {

    private static final String OF_MONO = "reactor.core.publisher.MonoUsingWhen$ResourceSubscriber";
    private static final String OF_FLUX = "reactor.core.publisher.FluxUsingWhen$ResourceSubscriber";

    /** It is weak because it leads to the handle, which a lease must not keep reachable. */
    private final WeakReference<Scannable> resourceSubscriber;
    private final WorkKind kind;

    private ReactorUsingWhen(Scannable resourceSubscriber) {
        this.resourceSubscriber = new WeakReference<>(resourceSubscriber);
        this.kind = WorkKind.of(resourceSubscriber.getClass().getName().equals(OF_MONO), Context.empty());
    }

    /** Puts an instance into the acquisition's context if its subscriber leads to a {@code usingWhen}. */
    public static <T> Mono<T> detect(Mono<T> acquisition) {
        return new Mono<>() {
            @Override
            public void subscribe(CoreSubscriber<? super T> actual) {
                Object found = SubscriberChain.DOWNSTREAM.walkUntil(actual, ReactorUsingWhen::awaitsResource);
                (awaitsResource(found) ? acquisition.contextWrite(context ->
                        context.put(ReactorUsingWhen.class, new ReactorUsingWhen((Scannable) found))) : acquisition)
                        .subscribe(actual);
            }
        };
    }

    /** Tries both operators, and logs an error if either is not recognized. Nothing shows whether they will be used. */
    public static void checkDetection() {
        Mono<ReactorUsingWhen> resource = detect(Mono.deferContextual(context -> Mono.justOrEmpty(of(context))
                .filter(found -> !found.hasResource())));
        Function<ReactorUsingWhen, Mono<Boolean>> work = found -> Mono.just(found.hasResource());
        Flux.concat(Mono.usingWhen(resource, work, Mono::just), Flux.usingWhen(resource, work, Mono::just))
                .filter(Boolean::booleanValue).count().filter(recognized -> recognized < 2)
                .subscribe(recognized -> AsyncLogger.LOG.error("The locks cannot recognize Reactor's usingWhen, so "
                        + "they will not renew a lock that is its resource. They have been tested up to Reactor 3.9.1. "
                        + "A later version, a hook or an agent can be the cause. Use withLock or RedisLock.usingWhen "
                        + "instead."));
    }

    /** Returns {@code null} for an acquisition whose handle is bare, or belongs to a {@link WorkScope}. */
    public static @Nullable ReactorUsingWhen of(ContextView acquisition) {
        return acquisition.getOrDefault(ReactorUsingWhen.class, null);
    }

    public WorkKind kind() {
        return kind;
    }

    /** Reactor does not tell a resource that is still to come from one that never will, so ask again later. */
    public boolean hasResource() {
        Scannable subscriber = resourceSubscriber.get();
        return subscriber != null && Boolean.TRUE.equals(subscriber.scanUnsafe(Scannable.Attr.TERMINATED));
    }

    /** The implied maximum hold ends only the renewal, because a loss would not stop the work. */
    public boolean mustRenew(LockOptions options, Duration heldFor) {
        return hasResource() && heldFor.compareTo(options.aroundWork().maxHold().orElse(Duration.ZERO)) < 0;
    }

    private static boolean awaitsResource(Object subscriber) {
        String name = subscriber.getClass().getName();
        return name.equals(OF_MONO) || name.equals(OF_FLUX);
    }
}
