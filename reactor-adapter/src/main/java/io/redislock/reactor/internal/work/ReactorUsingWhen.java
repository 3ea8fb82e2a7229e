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
 * protects work and will be released, so it is awaited, and renewed even if its call names an expiry. Until then it is
 * bare, because an operator in between may drop it.
 *
 * <p>A loss does not stop that work, so the implied maximum hold does not apply to it. It limits only the clean-up, and
 * work in a WebFlux request or the stream of an MVC handler, whose client may have stalled or left.
 *
 * <p>{@code usingWhen} leaves no trace in the context, so it is found in the chain of subscribers. The subscribers of
 * its work lead past the one that is sought here, so a lock that the work acquires stays bare.
 */
public final class ReactorUsingWhen {

    private static final String OF_MONO = "reactor.core.publisher.MonoUsingWhen$ResourceSubscriber";
    private static final String OF_FLUX = "reactor.core.publisher.FluxUsingWhen$ResourceSubscriber";
    private static final String OF_MVC = "org.springframework.web.servlet.mvc.method.annotation.ReactiveTypeHandler$";

    /** It is weak because it leads to the handle, which a lease must not keep reachable. */
    private final WeakReference<Scannable> resourceSubscriber;
    private final WorkKind kind;
    /** How long the lease had been held when the work was last seen to run without a limit. */
    private volatile Duration workedFor = Duration.ZERO;

    private ReactorUsingWhen(Scannable resourceSubscriber) {
        this.resourceSubscriber = new WeakReference<>(resourceSubscriber);
        this.kind = WorkKind.of(resourceSubscriber.getClass().getName().equals(OF_MONO), Context.empty());
    }

    /** Puts an instance into the acquisition's context if its subscriber leads to a {@code usingWhen}. */
    public static <T> Mono<T> detect(Mono<T> acquisition) {
        return SubscriberChain.defer(actual -> {
            Object found = SubscriberChain.DOWNSTREAM.walkUntil(actual, ReactorUsingWhen::awaitsResource);
            return awaitsResource(found) ? acquisition.contextWrite(context ->
                    context.put(ReactorUsingWhen.class, new ReactorUsingWhen((Scannable) found))) : acquisition;
        });
    }

    /** Tries both operators, and logs an error if either is not recognized. Nothing shows whether they will be used. */
    public static void checkDetection() {
        Mono<ReactorUsingWhen> resource = detect(Mono.deferContextual(context -> Mono.justOrEmpty(of(context))
                .filter(found -> !found.hasResource())));
        Function<ReactorUsingWhen, Mono<Boolean>> work = found -> Mono.just(found.isWorkRunning());
        Function<ReactorUsingWhen, Mono<?>> cleanUp = found -> found.stage() == UsingWhenStage.CLEANING_UP
                ? Mono.empty() : Mono.error(IllegalStateException::new);
        Flux.concat(Mono.usingWhen(resource, work, cleanUp), Flux.usingWhen(resource, work, cleanUp))
                .filter(Boolean::booleanValue).count().onErrorReturn(0L).filter(recognized -> recognized < 2)
                .subscribe(recognized -> AsyncLogger.LOG.error("The locks cannot recognize Reactor's usingWhen, or the "
                        + "end of its work, so they may renew its lock too briefly or too long. They have been tested "
                        + "up to Reactor 3.9.1. A later version, a hook or an agent can be the cause. Use withLock or "
                        + "RedisLock.usingWhen instead."));
    }

    /** Returns {@code null} for an acquisition whose handle is bare, or belongs to a {@link WorkScope}. */
    public static @Nullable ReactorUsingWhen of(ContextView acquisition) {
        return acquisition.getOrDefault(ReactorUsingWhen.class, null);
    }

    public WorkKind kind() {
        return kind;
    }

    /** Returns the subscriber of the {@code usingWhen}, to which those of its work and its clean-up lead too. */
    public @Nullable Object subscriber() {
        Scannable ofResource = resourceSubscriber.get();
        return ofResource == null ? null : ofResource.scanUnsafe(Scannable.Attr.ACTUAL);
    }

    /** The resource may still come, so ask again later. */
    public boolean hasResource() {
        return stage() != UsingWhenStage.AWAITING_RESOURCE;
    }

    public boolean isWorkRunning() {
        return stage() == UsingWhenStage.WORKING;
    }

    public boolean mustRenew(LockOptions options, Duration heldFor) {
        UsingWhenStage stage = stage();
        if (stage == UsingWhenStage.WORKING && !isInRequest()) {
            workedFor = heldFor;
        }
        Duration counted = stage == UsingWhenStage.ENDED ? heldFor : heldFor.minus(workedFor);
        return stage != UsingWhenStage.AWAITING_RESOURCE
                && counted.compareTo(options.aroundWork().maxHold().orElse(Duration.ZERO)) < 0;
    }

    private UsingWhenStage stage() {
        Scannable subscriber = resourceSubscriber.get();
        return subscriber == null ? UsingWhenStage.AWAITING_RESOURCE : UsingWhenStage.of(subscriber);
    }

    /** A job that a request has started may have the request's context, but does not depend on its client. */
    private boolean isInRequest() {
        if (!(resourceSubscriber.get() instanceof CoreSubscriber<?> subscriber)) {
            return false;
        }
        Object last = SubscriberChain.DOWNSTREAM.walkUntil(subscriber, EnclosingRequest.Provider.class::isInstance);
        return subscriber.currentContext().hasKey(EnclosingRequest.Provider.class) ? !SubscriberChain.isJob(last)
                : isStreamOfMvcHandler(last.getClass().getName());
    }

    /** Spring MVC leaves no trace in the context. It has one subscriber for a result and a stream that it collects. */
    private boolean isStreamOfMvcHandler(String lastSubscriber) {
        return lastSubscriber.startsWith(OF_MVC)
                && (kind != WorkKind.SINGLE_RESULT || lastSubscriber.endsWith("EmitterSubscriber"));
    }

    private static boolean awaitsResource(Object subscriber) {
        String name = subscriber.getClass().getName();
        return name.equals(OF_MONO) || name.equals(OF_FLUX);
    }
}
