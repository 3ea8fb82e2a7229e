package io.redislock.spring.boot.internal.coroutine;

import java.util.concurrent.CancellationException;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;

import kotlin.Unit;
import kotlin.coroutines.Continuation;
import kotlin.coroutines.CoroutineContext;
import kotlin.coroutines.EmptyCoroutineContext;
import kotlinx.coroutines.channels.BufferOverflow;
import kotlinx.coroutines.flow.Flow;
import kotlinx.coroutines.flow.FlowCollector;
import kotlinx.coroutines.flow.FlowKt;
import kotlinx.coroutines.flow.internal.FusibleFlow;
import kotlinx.coroutines.reactor.ReactorContext;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Flux;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * A Kotlin flow that passes through a Reactor operator only if the collector's Reactor context meets a condition.
 *
 * <p>If the condition is not met, the original flow is collected directly, without a conversion to a publisher. That
 * conversion changes how many elements the flow emits ahead of its collector. For a transactional flow, this can decide
 * whether the flow reaches its end and commits before the collector cancels it.
 */
public record ConditionallyDecoratedFlow(Flow<?> original, Flow<?> decorated, Predicate<ContextView> condition,
        Function<Context, Watch> otherwise, CoroutineContext upstreamContext) implements FusibleFlow<Object> {

    /**
     * Follows one collection of the original flow.
     *
     * @param onEnd is told whether the collection was cancelled
     */
    public record Watch(Context context, Consumer<Boolean> onEnd) {
    }

    public static Object of(Object flow, Predicate<ContextView> condition,
            Function<Publisher<Object>, Flux<Object>> operator, Function<Context, Watch> otherwise) {
        Flow<?> original = (Flow<?>) flow;
        Flux<Object> decorated =
                Flux.defer(() ->
                        operator.apply(FlowFluxConverter.toFlux(() -> original, PromptCancelDispatcher.INSTANCE)));
        return new ConditionallyDecoratedFlow(original,
                FlowFluxConverter.restoreNulls(FlowFluxConverter.toFlowCancelledAtOnce(decorated)), condition,
                otherwise, EmptyCoroutineContext.INSTANCE);
    }

    @Override
    public @Nullable Object collect(FlowCollector<? super Object> collector, Continuation<? super Unit> next) {
        ReactorContext reactor = next.getContext().plus(upstreamContext).get(ReactorContext.Key);
        Context context = reactor == null ? Context.empty() : reactor.getContext();
        if (condition.test(context)) {
            return decorated.collect(collector, next);
        }
        Watch watch = otherwise.apply(context);
        ReactorContext watched = new ReactorContext(watch.context());
        // A context that is fused into a publisher's flow adds a buffer, so this fuses one only in place of another.
        boolean fused = upstreamContext.get(ReactorContext.Key) != null;
        Flow<?> ending = FlowKt.onCompletion(fused ? FlowKt.flowOn(original, watched) : original,
                (unused, cause, continuation) -> {
                    watch.onEnd().accept(cause instanceof CancellationException);
                    return Unit.INSTANCE;
                });
        return (fused ? ending : FlowKt.flowOn(ending, watched)).collect(collector, next);
    }

    /**
     * Passes {@code buffer} or {@code flowOn} on to both flows, so that Kotlin can reconfigure their buffers instead of
     * adding a second one. The original flow gets its Reactor context only in {@link #collect}, because an earlier one
     * would override that of the {@link Watch}.
     */
    @Override
    public Flow<Object> fuse(CoroutineContext context, int capacity, BufferOverflow overflow) {
        BiFunction<Flow<?>, CoroutineContext, Flow<?>> operator = (flow, added) ->
                context == EmptyCoroutineContext.INSTANCE ? FlowKt.buffer(flow, capacity, overflow)
                        : FlowKt.flowOn(flow, added);
        return new ConditionallyDecoratedFlow(operator.apply(original, context.minusKey(ReactorContext.Key)),
                operator.apply(decorated, context), condition, otherwise, context.plus(upstreamContext));
    }
}
