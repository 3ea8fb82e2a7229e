package io.redislock.spring.boot.internal.transaction.kept;

import io.redislock.reactor.internal.work.EnclosingLocks;
import io.redislock.reactor.internal.work.WorkScope;
import org.jspecify.annotations.Nullable;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * Marks the acquisition for a locked method that suspends its caller's transaction, as {@code REQUIRES_NEW} does. The
 * suspended transaction need not keep that lock. The method's nested calls inherit the marker, but ignore it, because
 * their scope differs. This class can be loaded without spring-tx.
 */
public record SuspendingMethodMarker(@Nullable EnclosingLocks callersScope) {

    public static Context addToContext(Context caller) {
        return caller.put(SuspendingMethodMarker.class, new SuspendingMethodMarker(WorkScope.current(caller)));
    }

    static boolean appliesTo(ContextView acquisition) {
        SuspendingMethodMarker marker = acquisition.getOrDefault(SuspendingMethodMarker.class, null);
        return marker != null && marker.callersScope == WorkScope.current(acquisition);
    }
}
