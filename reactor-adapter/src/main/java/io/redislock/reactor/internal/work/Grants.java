package io.redislock.reactor.internal.work;

import java.lang.ref.WeakReference;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The locks of a {@link WorkScope}, as an immutable linked list. They are referred to weakly: a lease reaches its scope
 * through its context, and a handle that a decorator drops on the way to the work must stop being renewed.
 */
final class Grants extends WeakReference<Grant> {

    private final @Nullable Grants earlier;

    Grants(Grant grant, @Nullable Grants earlier) {
        super(grant);
        this.earlier = earlier;
    }

    static void forEach(@Nullable Grants latest, Consumer<Grant> action) {
        for (Grants link = latest; link != null; link = link.earlier) {
            Grant grant = link.get();
            if (grant != null) {
                action.accept(grant);
            }
        }
    }
}
