package io.redislock.spring.boot.internal.coroutine;

import java.lang.reflect.Method;
import java.util.Objects;

import kotlin.coroutines.Continuation;
import kotlin.coroutines.CoroutineContext;
import kotlin.coroutines.EmptyCoroutineContext;
import kotlinx.coroutines.flow.Flow;
import kotlinx.coroutines.flow.FlowKt;
import org.aopalliance.intercept.MethodInvocation;
import org.reactivestreams.Publisher;
import org.springframework.core.KotlinDetector;
import org.springframework.core.MethodParameter;
import org.springframework.util.ClassUtils;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * Helpers that proceed with the AOP invocation of a Kotlin function that suspends or returns a {@code Flow}, and return
 * the function's result as a publisher.
 */
public final class CoroutineInvocations {

    private CoroutineInvocations() {
    }

    /**
     * Proceeds with the invocation of a suspending function, and returns its result as a publisher. Spring normally
     * returns a publisher already, but advice such as a cache may return a plain value, which is then wrapped.
     */
    public static Publisher<Object> invokeSuspendingFunction(MethodInvocation invocation) {
        try {
            Object result = invocation.proceed();
            if (result instanceof Publisher<?> publisher) {
                return Flux.from(publisher);
            }
            Method method = invocation.getMethod();
            // Like Spring's own proxy, reject a plain value if the suspending function is declared to return a Flow.
            if (new MethodParameter(method, -1).getParameterType() == Flow.class) {
                throw new IllegalArgumentException("Advice returned no publisher for the flow of "
                        + ClassUtils.getQualifiedMethodName(method) + ". Remove the modifier suspend.");
            }
            return Mono.justOrEmpty(result);
        } catch (Throwable thrown) {
            return Mono.error(thrown).hide();
        }
    }

    /**
     * Proceeds with the invocation of a suspending or {@code Flow} function, and defers the release of the lock until
     * the function's coroutine has ended. To observe that end, this method adds a
     * {@link LockReleaseDeferringContextElement} to the coroutine's context. A suspending function takes its context
     * from its last argument, the continuation, so that argument is replaced in the invocation.
     */
    public static Publisher<Object> invokeHoldingLockUntilCoroutineEnds(MethodInvocation invocation) {
        if (!KotlinDetector.isSuspendingFunction(invocation.getMethod())) {
            return LockReleaseDeferringContextElement.runCoroutineDeferringLockRelease(EmptyCoroutineContext.INSTANCE,
                    context -> invokeFlowFunction(invocation, context));
        }
        Object[] arguments = invocation.getArguments();
        Continuation<?> caller = (Continuation<?>) arguments[arguments.length - 1];
        return LockReleaseDeferringContextElement.runCoroutineDeferringLockRelease(caller.getContext(), context -> {
            arguments[arguments.length - 1] = new ContinuationWithContext(caller, context);
            return invokeSuspendingFunction(invocation);
        });
    }

    /**
     * Adapts a Kotlin function that returns a {@code Flow} to a publisher. The function is called, and its flow is
     * collected, in a coroutine with the given context.
     */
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
     * Throws any exception, even a checked one, without wrapping or declaring it. Kotlin has no checked exceptions, so
     * Kotlin callers expect the original exception.
     */
    @SuppressWarnings("unchecked")
    public static <E extends Throwable> RuntimeException sneakyThrow(Throwable thrown) throws E {
        throw (E) thrown;
    }

    /**
     * A continuation that resumes the caller, but has a different coroutine context. Spring starts a suspending
     * function in the context of its continuation argument, so replacing that argument chooses the function's context.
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
