package io.redislock.spring.boot.internal.advice;

import io.redislock.spring.boot.internal.coroutine.FlowFluxConverter;
import java.lang.reflect.Method;
import java.util.function.Function;

import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import org.springframework.core.KotlinDetector;
import org.springframework.core.ReactiveAdapter;
import org.springframework.core.ReactiveAdapterRegistry;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** The reactive type of an intercepted method's result, such as {@code Mono}, {@code Flux} or Kotlin's {@code Flow}. */
public record ReactiveResultType(ReactiveAdapter adapter) {

    /** Returns {@code null} unless the type does nothing until subscribed to, and can be created from a publisher. */
    public static @Nullable ReactiveResultType findIfLazyReactiveType(Method method, @Nullable Object result) {
        Class<?> type = method.getReturnType();
        // Spring presents the result of a suspending function to advice as a Mono or a Flux.
        if (KotlinDetector.isSuspendingFunction(method)) {
            type = result instanceof Mono ? Mono.class : Flux.class;
        }
        ReactiveAdapter adapter = ReactiveAdapterRegistry.getSharedInstance().getAdapter(type);
        return adapter != null && adapter.getReactiveType() == type && adapter.getDescriptor().isDeferred()
                && type.isInstance(result) ? new ReactiveResultType(adapter) : null;
    }

    public static boolean mayReturnReactiveType(Method method) {
        return KotlinDetector.isSuspendingFunction(method)
                || ReactiveAdapterRegistry.getSharedInstance().getAdapter(method.getReturnType()) != null;
    }

    public boolean isFlow() {
        return adapter.getReactiveType().getName().equals("kotlinx.coroutines.flow.Flow");
    }

    public Object fromPublisher(Publisher<Object> source) {
        if (isFlow()) {
            return FlowFluxConverter.toFlow(Flux.from(source));
        }
        return adapter.fromPublisher(adapter.isMultiValue() ? source : toMono(source));
    }

    /** Unlike {@code Mono.from}, this waits for the source to complete instead of cancelling it after its value. */
    public static Mono<Object> toMono(Publisher<Object> source) {
        return source instanceof Mono<Object> mono ? mono : Flux.from(source).singleOrEmpty();
    }

    Object applyOperator(Object result, Function<Publisher<Object>, Flux<Object>> operator) {
        return isFlow() ? FlowFluxConverter.applyDeferringRelease(result, operator)
                : fromPublisher(operator.apply(adapter.toPublisher(result)));
    }
}
