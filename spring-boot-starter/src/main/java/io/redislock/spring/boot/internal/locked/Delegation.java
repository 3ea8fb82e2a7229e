package io.redislock.spring.boot.internal.locked;

import io.redislock.LockOptions;
import io.redislock.spring.boot.internal.advice.Proxies;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * Lets one call pass several proxies that all lock its method: the outermost acquires, and the others join its lease
 * instead of waiting for it. Where a proxy leads shows only in the call, as with a fragment of a repository.
 *
 * @param arrived whether a proxy of this method has locked the call already
 * @param leaving the name of the method if the call goes on to another proxy
 */
record Delegation(boolean arrived, @Nullable String leaving) {

    static Delegation of(MethodInvocation call, ContextView context) {
        String name = call.getMethod().getName();
        return new Delegation(name.equals(context.getOrDefault(Delegation.class, null)),
                Proxies.isProxy(call.getThis()) ? name : null);
    }

    LockOptions applyTo(LockOptions options) {
        return arrived ? options.reentrant() : options;
    }

    Mono<Object> passOn(Mono<Object> call) {
        return arrived || leaving != null ? call.contextWrite(this::write) : call;
    }

    Flux<Object> passOn(Flux<Object> call) {
        return arrived || leaving != null ? call.contextWrite(this::write) : call;
    }

    /** The method itself must not inherit the mark, or its own nested calls would become reentrant. */
    private Context write(Context context) {
        return leaving == null ? context.delete(Delegation.class) : context.put(Delegation.class, leaving);
    }
}
