package io.redislock.spring.boot.internal.coroutine;

import java.util.Objects;
import java.util.function.Function;
import java.util.function.Supplier;

import kotlin.Unit;
import kotlin.coroutines.CoroutineContext;
import kotlinx.coroutines.CompletableJob;
import kotlinx.coroutines.Job;
import kotlinx.coroutines.JobKt;
import kotlinx.coroutines.channels.BufferOverflow;
import kotlinx.coroutines.flow.Flow;
import kotlinx.coroutines.flow.FlowKt;
import kotlinx.coroutines.reactive.ReactiveFlowKt;
import kotlinx.coroutines.reactor.ReactorFlowKt;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * Converts a Kotlin {@code Flow} to a {@code Flux} and back. Unlike Spring's adapter, this converter preserves null
 * elements and does not prefetch.
 */
public final class FlowFluxConverter {

    /** Stands for a flow's null element in a publisher, which must not emit null. */
    public static final Object NULL_ELEMENT = new Object();

    private FlowFluxConverter() {
    }

    /** Obtains the flow and collects it, both in a coroutine with the given context. */
    public static Flux<Object> toFlux(Supplier<Flow<?>> flow, CoroutineContext context) {
        Flow<Object> masked = (collector, continuation) -> {
            // If the coroutine was cancelled before it started, the lock may already be released, so the flow must not
            // run. A release waits only for coroutines that have started.
            JobKt.ensureActive(continuation.getContext());
            return flow.get().collect(
                    (element, next) -> collector.emit(Objects.requireNonNullElse(element, NULL_ELEMENT), next),
                    continuation);
        };
        return ReactorFlowKt.asFlux(masked, context);
    }

    /** Leaves {@link #NULL_ELEMENT} in the flow, for {@link #restoreNulls} to replace. */
    public static Flow<Object> toFlow(Flux<Object> flux) {
        return FlowKt.buffer(ReactiveFlowKt.asFlow(flux), 0, BufferOverflow.SUSPEND);
    }

    /**
     * Cancels the call on the thread that cancels the collector's job. The collector would do so only after its next
     * dispatch, and its caller might go on, or commit, before a transaction knows of the cancel.
     */
    public static Flow<Object> toFlowCancelledAtOnce(Flux<Object> call) {
        return (collector, next) -> toFlow(Flux.using(() -> JobKt.Job(next.getContext().get(Job.Key)), watch -> {
            Sinks.Empty<Void> cancellation = Sinks.empty();
            watch.invokeOnCompletion(cause -> {
                if (cause != null) {
                    cancellation.tryEmitEmpty();
                }
                return Unit.INSTANCE;
            });
            return call.takeUntilOther(cancellation.asMono()).concatWith(Mono.defer(() ->
                    watch.isCancelled() ? Mono.error(watch.getCancellationException()) : Mono.empty()));
        }, CompletableJob::complete)).collect(collector, next);
    }

    public static Flow<@Nullable Object> restoreNulls(Flow<Object> masked) {
        return (collector, continuation) ->
                masked.collect((element, next) -> collector.emit(element == NULL_ELEMENT ? null : element, next),
                        continuation);
    }

    /** Defers the release of the lock until the coroutine that collects the flow has ended. */
    public static Object applyDeferringRelease(Object flow,
            Function<Publisher<Object>, Flux<Object>> operator) {
        return (Flow<Object>) (collector, next) -> {
            Flow<Object> masked = toFlow(operator.apply(
                    CoroutineEndWatcher.runDeferringRelease(next.getContext(),
                            context -> toFlux(() -> (Flow<?>) flow, context))));
            Flow<?> decorated = LockedCoroutineRun.isPresentIn(next.getContext()) ? restoreNulls(masked) : masked;
            return decorated.collect(collector, next);
        };
    }
}
