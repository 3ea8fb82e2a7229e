package io.redislock.spring.boot.internal.locked;

import io.redislock.LockOptions;
import io.redislock.spring.boot.internal.advice.ProxyIntrospection;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * Lets one call pass through several nested proxies that all lock the same method. The outermost proxy acquires the
 * lock and puts a marker in the Reactor context. The inner proxies see the marker and acquire the lock reentrantly,
 * instead of waiting for it.
 *
 * <p>The nesting is detected during each call, because some targets are not known earlier. For example, a Spring Data
 * repository may forward a call to a fragment that is itself a proxy.
 *
 * @param forwardedMethodName the name of the method if this proxy's target is another proxy, otherwise {@code null}
 */
record NestedProxyReentrancy(boolean lockedByOuterProxy, @Nullable String forwardedMethodName) {

    static NestedProxyReentrancy of(MethodInvocation call, ContextView context) {
        String name = call.getMethod().getName();
        return new NestedProxyReentrancy(name.equals(context.getOrDefault(NestedProxyReentrancy.class, null)),
                ProxyIntrospection.isProxy(call.getThis()) ? name : null);
    }

    LockOptions makeReentrantIfNested(LockOptions options) {
        return lockedByOuterProxy ? options.reentrant() : options;
    }

    /** Whether the call's context needs {@link #putOrRemoveMarker}. Most calls are spared that operator. */
    boolean changesMarker() {
        return lockedByOuterProxy || forwardedMethodName != null;
    }

    /**
     * The marker contains only the method's name, so it must not reach the real bean. If the bean called another locked
     * method with the same name, that method would wrongly become reentrant too.
     */
    Context putOrRemoveMarker(Context context) {
        return forwardedMethodName == null ? context.delete(NestedProxyReentrancy.class)
                : context.put(NestedProxyReentrancy.class, forwardedMethodName);
    }
}
