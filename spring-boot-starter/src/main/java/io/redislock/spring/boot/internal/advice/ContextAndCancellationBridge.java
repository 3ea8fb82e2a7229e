package io.redislock.spring.boot.internal.advice;

import io.redislock.reactor.internal.work.EnclosingWork;
import io.redislock.reactor.internal.work.WorkScope;
import java.util.concurrent.CancellationException;
import java.util.function.Function;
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
 * advice in between, which may drop both. For example, {@code @Cacheable} subscribes to a method's {@code Flux}
 * separately, so the method would keep running after its lock has been released.
 *
 * <p>The bridge has two ends. {@link #proceedWithBridge} captures the context and watches for the end of the
 * subscription. {@link #INNER_INTERCEPTOR} comes after the other advice, and gives the method that context and cancels
 * it at that end.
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

    public static final MethodInterceptor INNER_INTERCEPTOR = call ->
            // This interceptor must not be used with Spring's plain invocations, which carry no bridge.
            ((RepeatableInvocation) call).requireBridge()
            .proceedUnlessEnded(call);

    private final Sinks.Empty<Void> endSignal = Sinks.empty();
    private final ContextView context;
    private final @Nullable EnclosingWork scope;
    private volatile boolean ended;

    private ContextAndCancellationBridge(ContextView context) {
        this.context = context;
        this.scope = WorkScope.current(context);
    }

    /** Runs the rest of the advice chain and the method, by passing a copy of the invocation to {@code rest}. */
    public static Publisher<Object> proceedWithBridge(
            ProxyMethodInvocation invocation, Function<MethodInvocation, Publisher<Object>> rest) {
        if (!(invocation instanceof RepeatableInvocation repeatable
                && repeatable.hasBridgeInterceptor())) {
            return rest.apply(invocation.invocableClone());
        }
        return Flux.deferContextual(context -> {
            ContextAndCancellationBridge bridge = new ContextAndCancellationBridge(context);
            return Flux.defer(() -> rest.apply(repeatable.withBridge(bridge)))
                    .doOnTerminate(bridge::markEndedAndCancelMethod)
                    // doOnTerminate rethrows a fatal error, such as a LinkageError, if its subscriber is a
                    // ConditionalSubscriber. hide() puts a plain subscriber in between, so that the error reaches
                    // onError.
                    .hide()
                    // Stopping the method sends an error to the advice in between. doOnCancel would run before that
                    // advice has received the cancel, so the advice would see a failed call instead of a cancelled one.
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
                // A cache may store this publisher, and return it to a later call after the original call has ended.
                // The application's code then runs again, under the later call's lock or transaction.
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
                    // If a cancelled method completed, a cache would store its partial result as the whole.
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
