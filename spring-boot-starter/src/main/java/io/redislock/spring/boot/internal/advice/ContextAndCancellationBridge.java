package io.redislock.spring.boot.internal.advice;

import java.util.concurrent.CancellationException;
import java.util.function.Function;

import io.redislock.reactor.internal.work.WorkScope;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import org.springframework.aop.ProxyMethodInvocation;
import reactor.core.CoreSubscriber;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * Passes the Reactor context and the cancellation from the lock advice to a {@code @Locked} method, bypassing the
 * advice in between.
 *
 * <p>The advice in between may drop both. For example, {@code @Cacheable} subscribes to a method's {@code Flux}
 * separately, and forwards neither the context nor a cancellation. The method would then keep running after its lock
 * has been released.
 *
 * <p>The bridge therefore has two ends. The lock advice calls {@link #proceedWithBridge}, which captures the context
 * and watches for the cancellation. {@link #INNER_INTERCEPTOR} comes after the other advice in the chain, and applies
 * both to the method.
 *
 * <pre>
 *   lock advice --- proceedWithBridge() --- cache advice --- INNER_INTERCEPTOR --- method
 *                           '-------- context and cancellation --------^
 * </pre>
 *
 * <p>Transaction advice inside the lock uses a bridge in the same way, so that the method does not outlive its
 * transaction. Each subscription to the rest of the chain gets a new bridge, unless there is no advice to bypass.
 */
public final class ContextAndCancellationBridge {

    /**
     * An interceptor that gives the method the Reactor context of the enclosing lock or transaction. It also cancels
     * the method when that lock or transaction ends.
     *
     * <p>Advice such as {@code @Cacheable} may drop both the context and the cancellation. So this interceptor sits
     * between that advice and the method.
     */
    public static final MethodInterceptor INNER_INTERCEPTOR = call ->
            // This interceptor needs the caller's Reactor context and cancellation, which only the library's own
            // invocation class carries. So it must not be used with Spring's plain invocations.
            ((RepeatableInvocation) call).contextAndCancellationBridge()
            .proceedUnlessEnded(call);

    private final Sinks.Empty<Void> endSignal = Sinks.empty();
    private final ContextView context;
    private final @Nullable WorkScope scope;
    private volatile boolean ended;

    private ContextAndCancellationBridge(ContextView context) {
        this.context = context;
        this.scope = WorkScope.current(context);
    }

    /**
     * Runs the rest of the advice chain and the method. The lock advice and the transaction advice call this to
     * proceed.
     *
     * <p>The method gets the subscriber's Reactor context, and is cancelled when the subscription ends. This works even
     * if advice in between, such as {@code @Cacheable}, passes on neither the context nor a cancellation.
     *
     * @param rest a function that receives a copy of the invocation, proceeds with it, and returns the result
     */
    public static Publisher<Object> proceedWithBridge(
            ProxyMethodInvocation invocation, Function<MethodInvocation, Publisher<Object>> rest) {
        if (!(invocation instanceof RepeatableInvocation repeatable
                && repeatable.chainContainsBridgeInterceptor())) {
            return rest.apply(invocation.invocableClone());
        }
        return Flux.deferContextual(context -> {
            ContextAndCancellationBridge bridge = new ContextAndCancellationBridge(context);
            return Flux.defer(() -> rest.apply(repeatable.withContextAndCancellationBridge(bridge)))
                    .doOnTerminate(bridge::markEndedAndCancelMethod)
                    // The intercepted method may fail with an error that Reactor considers fatal, such as a
                    // LinkageError. If the subscriber of doOnTerminate is a ConditionalSubscriber, doOnTerminate
                    // rethrows that error, and onError is never called. hide() puts a plain subscriber in between, so
                    // that the error reaches onError.
                    .hide()
                    // When the caller cancels, advice such as @Cacheable may not forward the cancel to the intercepted
                    // method. So stop the method directly. Stopping it sends an error to that advice. doFinally runs
                    // after the advice has received the cancel. doOnCancel would run earlier, so the advice would get
                    // the error first and see a failed call instead of a cancelled one.
                    .doFinally(signal -> bridge.markEndedAndCancelMethod())
                    .contextWrite(inner -> inner.put(ContextAndCancellationBridge.class, bridge));
        });
    }

    private void markEndedAndCancelMethod() {
        ended = true;
        endSignal.tryEmitEmpty();
    }

    private @Nullable Object proceedUnlessEnded(MethodInvocation invocation) throws Throwable {
        Disposable hold = deferLockRelease();
        try {
            if (ended) {
                throw newCallEndedException();
            }
            Object result = invocation.proceed();
            ReactiveResultType type = ReactiveResultType.findIfLazyReactiveType(invocation.getMethod(), result);
            return result == null || type == null ? result
                    : type.applyOperator(result, this::withOuterContextAndCancellation);
        } finally {
            hold.dispose();
        }
    }

    private Flux<Object> withOuterContextAndCancellation(Publisher<Object> method) {
        return new Flux<>() {
            @Override
            public void subscribe(CoreSubscriber<? super Object> actual) {
                // A cache may store this publisher and return it to a later call, after the original call has ended.
                // Subscribing again runs the application's reactive code again, now under the later call's lock or
                // transaction. So use the later call's Reactor context and cancellation instead of the original call's.
                ContextAndCancellationBridge laterBridge = ended
                        ? actual.currentContext().getOrDefault(ContextAndCancellationBridge.class, null) : null;
                (laterBridge == null ? ContextAndCancellationBridge.this : laterBridge)
                        .subscribeUntilOuterCallEnds(method, actual);
            }
        };
    }

    private void subscribeUntilOuterCallEnds(Publisher<Object> method, CoreSubscriber<? super Object> advice) {
        Disposable hold = deferLockRelease();
        try {
            (ended ? Flux.empty() : Flux.from(method).takeUntilOther(endSignal.asMono()))
                    // If the method was cancelled because its lock or transaction ended, signal an error. If the stream
                    // simply completed, a cache would store the elements emitted so far as the whole result.
                    .concatWith(Mono.defer(() -> ended ? Mono.error(newCallEndedException()) : Mono.empty()))
                    .contextWrite(adviceContext -> adviceContext.hasKey(ContextAndCancellationBridge.class)
                            ? adviceContext
                            : Context.of(context).putAll(adviceContext.readOnly()))
                    .subscribe(advice);
        } finally {
            hold.dispose();
        }
    }

    private Disposable deferLockRelease() {
        return scope == null ? Disposables.disposed() : scope.deferRelease();
    }

    private static CancellationException newCallEndedException() {
        return new CancellationException("The call of the @Locked method has ended, so the method must not run");
    }
}
