package io.redislock.spring.boot.internal.coroutine;

import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import kotlin.Unit;
import kotlin.coroutines.Continuation;
import kotlin.coroutines.CoroutineContext;
import kotlin.coroutines.EmptyCoroutineContext;
import kotlinx.coroutines.CoroutineDispatcher;
import kotlinx.coroutines.JobKt;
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
        CoroutineContext upstreamContext) implements FusibleFlow<Object> {

    /**
     * Like {@code Dispatchers.Unconfined}, but resumes a cancelled coroutine before the cancel returns. That dispatcher
     * would queue it behind a canceller that is unconfined too, so a coroutine that only relays a flow would delay the
     * cancel until its consumer has gone on.
     */
    private static final CoroutineDispatcher PROMPT_CANCEL = new CoroutineDispatcher() {
        @Override
        public boolean isDispatchNeeded(CoroutineContext context) {
            return !JobKt.isActive(context);
        }

        @Override
        public void dispatch(CoroutineContext context, Runnable resumption) {
            resumption.run();
        }
    };

    public static Object of(
            Object flow, Predicate<ContextView> condition, Function<Publisher<Object>, Flux<Object>> operator) {
        Flow<?> original = (Flow<?>) flow;
        Flux<Object> decorated =
                Flux.defer(() -> operator.apply(FlowFluxConverter.toFlux(() -> original, PROMPT_CANCEL)));
        return new ConditionallyDecoratedFlow(original,
                FlowFluxConverter.restoreNulls(FlowFluxConverter.toFlowCancelledAtOnce(decorated)), condition,
                EmptyCoroutineContext.INSTANCE);
    }

    @Override
    public @Nullable Object collect(FlowCollector<? super Object> collector, Continuation<? super Unit> next) {
        ReactorContext reactor = next.getContext().plus(upstreamContext).get(ReactorContext.Key);
        boolean applies = condition.test(reactor == null ? Context.empty() : reactor.getContext());
        return (applies ? decorated : original).collect(collector, next);
    }

    /**
     * Passes {@code buffer} or {@code flowOn} on to both flows, so that Kotlin can reconfigure their buffers instead of
     * adding a second one.
     */
    @Override
    public Flow<Object> fuse(CoroutineContext context, int capacity, BufferOverflow overflow) {
        UnaryOperator<Flow<?>> operator = flow -> context == EmptyCoroutineContext.INSTANCE
                ? FlowKt.buffer(flow, capacity, overflow) : FlowKt.flowOn(flow, context);
        return new ConditionallyDecoratedFlow(
                operator.apply(original), operator.apply(decorated), condition, context.plus(upstreamContext));
    }
}
