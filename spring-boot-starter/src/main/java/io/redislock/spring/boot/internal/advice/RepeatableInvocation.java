package io.redislock.spring.boot.internal.advice;

import java.util.List;
import java.util.Objects;

import org.aopalliance.intercept.MethodInterceptor;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.aop.framework.ReflectiveMethodInvocation;
import org.springframework.aop.interceptor.ExposeInvocationInterceptor;

/**
 * A method invocation that runs all of the remaining advice each time it proceeds.
 *
 * <p>Spring passes one invocation object to all advice, and its position in the chain only moves forward. Some advice,
 * such as method security, calls {@code proceed()} each time its result is subscribed to. On a second subscription, the
 * position would already be past the lock's advice, and the method would run without its lock. So here each interceptor
 * gets its own copy of the invocation, which stays at that interceptor's position.
 */
public final class RepeatableInvocation extends ReflectiveMethodInvocation {

    private @Nullable MethodInterceptor replacementJoinpoint;
    private @Nullable ContextAndCancellationBridge bridge;
    /** Whether this is a new clone, whose next {@link #proceed} must run the next advice instead of cloning again. */
    private boolean advancing;

    public RepeatableInvocation(ProxyMethodInvocation call, Class<?> targetClass, List<Object> chain) {
        super(call.getProxy(), call.getThis(), call.getMethod(), call.getArguments(), targetClass, chain);
    }

    @Override
    public @Nullable Object proceed() throws Throwable {
        if (advancing) {
            advancing = false;
            return super.proceed();
        }
        RepeatableInvocation next = (RepeatableInvocation) invocableClone(getArguments());
        next.advancing = true;
        // AspectJ advice reads the current invocation from a thread-local, which Spring sets only on the thread that
        // called the proxy. This code may run on another thread.
        return ExposeInvocationInterceptor.INSTANCE.invoke(next);
    }

    public RepeatableInvocation withTargetCallReplacedBy(MethodInterceptor replacement) {
        RepeatableInvocation copy = (RepeatableInvocation) invocableClone();
        copy.replacementJoinpoint = replacement;
        return copy;
    }

    @Override
    protected @Nullable Object invokeJoinpoint() throws Throwable {
        return replacementJoinpoint == null ? super.invokeJoinpoint() : replacementJoinpoint.invoke(this);
    }

    boolean hasBridgeInterceptor() {
        return interceptorsAndDynamicMethodMatchers.contains(ContextAndCancellationBridge.INNER_INTERCEPTOR);
    }

    RepeatableInvocation withBridge(ContextAndCancellationBridge innermost) {
        RepeatableInvocation copy = (RepeatableInvocation) invocableClone();
        copy.bridge = innermost;
        return copy;
    }

    ContextAndCancellationBridge requireBridge() {
        return Objects.requireNonNull(bridge, "anchored");
    }
}
