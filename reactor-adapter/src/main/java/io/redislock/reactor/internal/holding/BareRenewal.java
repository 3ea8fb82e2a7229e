package io.redislock.reactor.internal.holding;

import io.redislock.LockOptions;
import io.redislock.internal.lease.NamedExpiry;
import io.redislock.reactor.internal.work.CallContext;
import java.time.Duration;
import reactor.util.context.ContextView;

/**
 * The renewal that a bare handle gets if its call names no expiry, and its options say nothing about renewal. A handle
 * on its way to Reactor's {@code usingWhen} gets it too.
 *
 * <p>The call has not asked for it, so it never ends a lease sooner than its expiry or an extension would. After the
 * hour, and once the handle is garbage collected, the lease is left to run out.
 */
final class BareRenewal {

    private BareRenewal() {
    }

    static boolean isAllowedBy(LockOptions options) {
        return !NamedExpiry.isIn(options) && options.maxHold().isEmpty() && options.aroundWork().maxHold().isPresent();
    }

    static boolean appliesTo(LockOptions options, ContextView acquisition) {
        return isAllowedBy(options) && CallContext.of(acquisition).acquiringScope() == null;
    }

    /** Returns zero if it does not apply. */
    static Duration lengthFor(LockOptions options, ContextView acquisition) {
        return appliesTo(options, acquisition) ? options.aroundWork().maxHold().orElseThrow() : Duration.ZERO;
    }
}
