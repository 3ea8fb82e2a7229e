package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.reactor.internal.time.Durations;
import io.redislock.reactor.internal.time.HoldLimit;
import io.redislock.reactor.internal.work.ReactorUsingWhen;
import java.time.Duration;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.util.context.ContextView;

/**
 * The limits of one call on a lease that an owner keeps. Once that lease serves more than its first call, it is renewed
 * for the owner, and this class ends it when a lease of the call's own would have ended. A read lock that joins another
 * has such limits too, because it may outlast that call.
 */
public final class CallTerms implements HoldLimit {

    private final HeldLease held;
    private final LockOptions options;
    private final @Nullable ReactorUsingWhen usingWhen;
    private final boolean ofJoinedReader;
    private final Disposable.Swap inTimer = Disposables.swap();
    /** Is {@code null} until the lock is used. */
    private volatile @Nullable Supplier<Duration> sinceStart;
    private volatile Duration limit;

    public CallTerms(HeldLease held, LockOptions options, ContextView acquisition) {
        this(held, options, acquisition, false);
    }

    private CallTerms(HeldLease held, LockOptions options, ContextView acquisition, boolean ofJoinedReader) {
        this.held = held;
        this.options = options;
        this.ofJoinedReader = ofJoinedReader;
        this.usingWhen = ReactorUsingWhen.of(acquisition);
        this.limit = Durations.max(options.maxHold().orElse(options.expiry()),
                BareRenewal.lengthFor(options, acquisition));
    }

    /** Takes the limits over from the lease. Returns {@code null} if its first call has never used it. */
    public static @Nullable CallTerms ofFirstCall(HeldLease held) {
        Duration heldFor = held.time().replaceMaximumHold();
        if (heldFor == null) {
            return null;
        }
        CallTerms terms = new CallTerms(held, held.options(), held.context());
        terms.limit = Durations.max(heldFor.plus(held.time().timeLeftOfFirstCall()),
                BareRenewal.lengthFor(held.options(), held.context()));
        terms.start(heldFor);
        return terms;
    }

    /** @param maxHold that of the outer call. A shorter limit would end the shared lease while that call runs. */
    public static CallTerms startForReader(HeldLease held, LockOptions options, Duration maxHold,
            ContextView acquisition) {
        CallTerms terms = new CallTerms(held, options, acquisition, true);
        terms.limit = maxHold;
        terms.start(Duration.ZERO);
        return terms;
    }

    public void start(Duration heldFor) {
        if (sinceStart == null) {
            sinceStart = held.clock().startCountdown(heldFor.negated());
            inTimer.replace(held.time().add(this));
        }
    }

    public void onExtended(Duration expiry) {
        if (options.maxHold().isEmpty() && expiry.compareTo(remaining()) > 0) {
            limit = elapsed().plus(expiry);
        }
    }

    @Override
    public Duration remaining() {
        return Durations.max(limit.minus(elapsed()), Duration.ZERO);
    }

    public void removeLimit() {
        inTimer.dispose();
    }

    /** Returns the rest of the call's minimum hold. A joined reader has none, and must leave the outer call's alone. */
    public Duration end() {
        removeLimit();
        return sinceStart == null || ofJoinedReader ? Duration.ZERO : held.time().onCallEnded(options, elapsed());
    }

    @Override
    public @Nullable LockLoss onReached() {
        if (usingWhen != null && usingWhen.mustRenew(options, elapsed())) {
            onExtended(options.expiry());
        }
        return !remaining().isZero() ? null
                : ofJoinedReader || options.maxHold().isPresent() ? LockLoss.MAX_HOLD_REACHED : LockLoss.EXPIRED;
    }

    private Duration elapsed() {
        Supplier<Duration> countdown = sinceStart;
        return countdown == null ? Duration.ZERO : countdown.get().negated();
    }
}
