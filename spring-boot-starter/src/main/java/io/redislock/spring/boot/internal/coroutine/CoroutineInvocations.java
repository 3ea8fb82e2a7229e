package io.redislock.spring.boot.internal.coroutine;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.Objects;

import kotlin.coroutines.Continuation;
import kotlin.coroutines.CoroutineContext;
import kotlin.coroutines.EmptyCoroutineContext;
import kotlin.jvm.functions.Function1;
import kotlinx.coroutines.Dispatchers;
import kotlinx.coroutines.flow.Flow;
import kotlinx.coroutines.flow.FlowKt;
import kotlinx.coroutines.reactive.ReactiveFlowKt;
import org.aopalliance.intercept.MethodInvocation;
import org.reactivestreams.Publisher;
import org.springframework.core.KotlinDetector;
import org.springframework.core.MethodParameter;
import org.springframework.util.ClassUtils;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Proceeds with the invocation of a function that suspends or returns a {@code Flow}, and yields a publisher. */
public final class CoroutineInvocations {

    private CoroutineInvocations() {
    }

    /** Spring normally returns a publisher already, but advice such as a cache may return a plain value. */
    public static Publisher<Object> invokeSuspendingFunction(MethodInvocation invocation) {
        try {
            Object result = invocation.proceed();
            if (result instanceof Publisher<?> publisher) {
                return Flux.from(publisher);
            }
            Method method = invocation.getMethod();
            // Spring's own proxy rejects a plain value for a Flow too.
            if (new MethodParameter(method, -1).getParameterType() == Flow.class) {
                throw new IllegalArgumentException("Advice returned no publisher for the flow of "
                        + ClassUtils.getQualifiedMethodName(method) + ". Remove the modifier suspend.");
            }
            return Mono.justOrEmpty(result);
        } catch (Throwable thrown) {
            return Mono.error(thrown).hide();
        }
    }

    /** Defers the release of the lock until the function's coroutine has ended. */
    public static Publisher<Object> invokeDeferringRelease(MethodInvocation invocation) {
        if (!KotlinDetector.isSuspendingFunction(invocation.getMethod())) {
            return CoroutineEndWatcher.runDeferringRelease(EmptyCoroutineContext.INSTANCE,
                    context -> invokeFlowFunction(invocation, context));
        }
        Object[] arguments = invocation.getArguments();
        Continuation<?> caller = (Continuation<?>) arguments[arguments.length - 1];
        return CoroutineEndWatcher.runDeferringRelease(caller.getContext(), context -> {
            arguments[arguments.length - 1] = new ContinuationWithContext(caller, context);
            return invokeSuspendingFunction(invocation);
        });
    }

    /** Calls the function, and collects its flow, in a coroutine with the given context. */
    public static Publisher<Object> invokeFlowFunction(MethodInvocation invocation, CoroutineContext context) {
        return FlowFluxConverter.toFlux(() -> {
            try {
                return (Flow<?>) Objects.requireNonNullElse(invocation.proceed(), FlowKt.emptyFlow());
            } catch (Throwable thrown) {
                throw sneakyThrow(thrown);
            }
        }, context);
    }

    /**
     * Calls a function without parameters on {@code Dispatchers.Default}, and collects the flow or publisher that it
     * may return. The release of the lock is deferred until the function has ended, even if {@code bean} is a proxy.
     */
    public static Flux<Object> invokeInNewCoroutine(Method method, Object bean) {
        Function1<Continuation<? super Object>, Object> call = continuation -> {
            try {
                return method.getParameterCount() == 0 ? method.invoke(bean) : method.invoke(bean, continuation);
            } catch (ReflectiveOperationException failed) {
                throw sneakyThrow(
                        failed instanceof InvocationTargetException thrown ? thrown.getTargetException() : failed);
            }
        };
        Flow<Object> work = FlowKt.flatMapConcat(FlowKt.asFlow(call), (result, next) ->
                result instanceof Publisher<?> publisher ? ReactiveFlowKt.asFlow(publisher)
                        : result instanceof Flow<?> flow ? flow : FlowKt.emptyFlow());
        return CoroutineEndWatcher.runDeferringRelease(Dispatchers.getDefault(), true,
                context -> FlowFluxConverter.toFlux(() -> work, context));
    }

    /** Kotlin has no checked exceptions, so its callers expect the original exception, unwrapped. */
    @SuppressWarnings("unchecked")
    public static <E extends Throwable> RuntimeException sneakyThrow(Throwable thrown) throws E {
        throw (E) thrown;
    }

    /**
     * Spring starts a suspending function in the context of its last argument, the continuation, so replacing that
     * argument chooses the function's context.
     */
    private record ContinuationWithContext(Continuation<?> caller, CoroutineContext context)
            implements Continuation<Object> {

        @Override
        public CoroutineContext getContext() {
            return context;
        }

        @Override
        public void resumeWith(Object result) {
            caller.resumeWith(result);
        }
    }
}
