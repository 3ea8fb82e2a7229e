package io.redislock.spring.boot.internal.locked;

import io.redislock.reactor.internal.work.UnfinishedResults;
import io.redislock.spring.boot.internal.advice.ContextAndCancellationBridge;
import io.redislock.spring.boot.internal.coroutine.CoroutineInvocations;
import io.redislock.spring.boot.internal.coroutine.FlowFluxConverter;
import io.redislock.spring.boot.internal.coroutine.LockedCoroutineRun;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.Objects;

import io.redislock.spring.boot.Locked;
import io.redislock.spring.boot.internal.advice.RepeatableInvocation;
import kotlin.Unit;
import kotlin.coroutines.Continuation;
import kotlin.jvm.functions.Function1;
import kotlinx.coroutines.CoroutineScopeKt;
import kotlinx.coroutines.Deferred;
import kotlinx.coroutines.flow.Flow;
import kotlinx.coroutines.flow.FlowKt;
import kotlinx.coroutines.future.FutureKt;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import org.springframework.aop.support.AopUtils;
import org.springframework.core.CoroutinesUtils;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * An invocation of a {@link Locked} Kotlin method that suspends, returns a {@code Flow}, or both. The class is loaded
 * only for such methods, so other applications do not need Kotlin. It locks with the Reactor API rather than the
 * coroutine API, because the advice between the lock and the method works with publishers.
 */
record LockedCoroutineInvocation(RepeatableInvocation invocation, LockedCoroutineRun.LockWrapper lockWrapper) {

    /** Spring's proxy awaits the returned publisher for the calling coroutine. */
    Publisher<Object> invokeSuspending(boolean multiValue) {
        Flux<Object> result = Flux.defer(() -> {
            LockedCoroutineRun call = createRunForSuspendingCaller();
            return runAdviceUnderLock(multiValue ? call : call.keepCallerJobActiveUntilEnded(), innermostInvocation -> {
                ReflectionUtils.makeAccessible(innermostInvocation.getMethod());
                Flux<Object> body = call.runInCallerContext(context -> CoroutinesUtils.invokeSuspendingFunction(
                        context, innermostInvocation.getMethod(), innermostInvocation.getThis(),
                        innermostInvocation.getArguments()));
                return multiValue ? body : Mono.deferContextual(context ->
                        Mono.fromDirect(body).doOnNext(value -> checkResult(value, context)));
            });
        });
        return multiValue ? result : result.singleOrEmpty();
    }

    private static void checkResult(Object result, ContextView work) {
        if (result instanceof Deferred<?> deferred) {
            deferred.start();
            UnfinishedResults.checkResultOfCoroutine(FutureKt.asCompletableFuture(deferred), work);
        } else {
            UnfinishedResults.checkResultOfCoroutine(result, work);
        }
    }

    /**
     * The function runs in the context of the coroutine that called it, even if another coroutine collects the flow.
     * This class cannot see the collector, because Spring's proxy converts the returned publisher to the flow that the
     * application collects.
     */
    Publisher<Object> invokeSuspendingFlowFunction() {
        return Flux.defer(() -> {
            LockedCoroutineRun call = createRunForSuspendingCaller();
            return runAdviceUnderLock(call, innermostInvocation -> call.runInCallerContext(context ->
                    FlowFluxConverter.toFlux(() -> flowFromSuspendingFunction(innermostInvocation), context))
                    .doOnNext(this::rejectNullElement));
        });
    }

    /**
     * Returns the {@code Flow} of a function that does not suspend. It is typed as {@code Object} because
     * {@link LockedMethod} must load without Kotlin.
     */
    Object createFlowThatAcquiresLock() {
        return FlowFluxConverter.restoreNulls((collector, done) ->
                CoroutineScopeKt.<Unit>coroutineScope((scope, next) -> {
            LockedCoroutineRun call = new LockedCoroutineRun(scope.getCoroutineContext());
            Flux<Object> work = Flux.defer(() ->
                    ContextAndCancellationBridge.proceedWithBridge(
                            invocation.withTargetCallReplacedBy(innermostInvocation ->
                            createLockHoldingFlow(call, innermostInvocation)),
                    rest -> call.runInCallerContext(context ->
                            CoroutineInvocations.invokeFlowFunction(rest, context))));
            return FlowFluxConverter.toFlowCancelledAtOnce(
                            Flux.defer(() -> call.keepCallerJobActiveUntilEnded().runUnderLock(lockWrapper, work)))
                    .collect(collector, next);
        }, done));
    }

    /** Calls the method, and wraps its flow so that the lock is not released while the flow is being collected. */
    private Flow<@Nullable Object> createLockHoldingFlow(LockedCoroutineRun call, MethodInvocation innermostInvocation)
            throws Throwable {
        Flow<?> flow = (Flow<?>) Objects.requireNonNull(
                AopUtils.invokeJoinpointUsingReflection(innermostInvocation.getThis(), innermostInvocation.getMethod(),
                        innermostInvocation.getArguments()),
                () -> describeMethod() + " returned null");
        Flow<Object> bridged = FlowFluxConverter.toFlow(call.runInCallerContext(context ->
                FlowFluxConverter.toFlux(() -> flow, context)));
        // Other advice, such as a transaction's, may collect the flow in a coroutine that lacks the caller's context.
        // The flow then runs in a new coroutine that has this context, and for which the release waits.
        return (collector, next) -> LockedCoroutineRun.isPresentIn(next.getContext())
                ? flow.collect(collector::emit, next) : bridged.collect(collector, next);
    }

    /**
     * The function is called by reflection, because Spring's own invocation would collect the flow in a coroutine whose
     * end cannot be awaited.
     */
    private static Flow<Object> flowFromSuspendingFunction(MethodInvocation suspending) {
        Method method = suspending.getMethod();
        ReflectionUtils.makeAccessible(method);
        Function1<Continuation<? super Flow<Object>>, Object> function = continuation -> {
            Object[] arguments = suspending.getArguments().clone();
            arguments[arguments.length - 1] = continuation;
            try {
                return method.invoke(suspending.getThis(), arguments);
            } catch (ReflectiveOperationException failed) {
                throw CoroutineInvocations.sneakyThrow(
                        failed instanceof InvocationTargetException thrownByMethod ? thrownByMethod.getTargetException()
                                : failed);
            }
        };
        return FlowKt.flattenConcat(FlowKt.filterNotNull(FlowKt.<Flow<Object>>asFlow(function)));
    }

    private Flux<Object> runAdviceUnderLock(LockedCoroutineRun call, MethodInterceptor joinpoint) {
        return call.runUnderLock(lockWrapper,
                Flux.defer(() ->
                        ContextAndCancellationBridge.proceedWithBridge(invocation.withTargetCallReplacedBy(joinpoint),
                        CoroutineInvocations::invokeSuspendingFunction)));
    }

    private LockedCoroutineRun createRunForSuspendingCaller() {
        Object[] arguments = invocation.getArguments();
        return new LockedCoroutineRun(((Continuation<?>) arguments[arguments.length - 1]).getContext());
    }

    private void rejectNullElement(Object element) {
        if (element == FlowFluxConverter.NULL_ELEMENT) {
            throw new NullPointerException(describeMethod()
                    + " emitted null, which a Spring proxy cannot pass on from a "
                    + "suspending function. Remove the modifier suspend.");
        }
    }

    private String describeMethod() {
        return "The @Locked method " + ClassUtils.getQualifiedMethodName(invocation.getMethod());
    }
}
