package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.internal.lease.Lease;
import io.redislock.internal.lease.Validity;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.internal.protocol.Sharing;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.operator.SubscribedFirst;
import io.redislock.reactor.internal.time.Log;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReferenceFieldUpdater;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * A lease that this process holds: its state, its extensions, and its loss. {@link Claims} has who uses it,
 * {@link HoldTime} for how long, and {@link HolderRelease} how it is released. The user's handle refers to it. It does
 * not refer to the handle, so that a dropped handle can be noticed.
 */
public final class HeldLease {

    private static final Log LOG = Log.of("io.redislock.reactor.RedisLock");

    private static final AtomicReferenceFieldUpdater<HeldLease, String> SHOWN_VALUE =
            AtomicReferenceFieldUpdater.newUpdater(HeldLease.class, String.class, "shownValue");

    private final LockEnvironment environment;
    private final OwnedKey owned;
    private final Lease lease;
    private final long fencingToken;
    private long startNanos;
    private final LossSignal lost = new LossSignal();
    private final Claims claims;
    private final HoldTime time;
    /** That of the subscriber that acquired the lock, for commands without a subscriber. */
    private volatile ContextView context = Context.empty();
    /** Whether replicas have yet to acknowledge it. Guarded by this object's monitor. */
    private boolean withheld;
    private volatile @Nullable HolderRelease release;
    private volatile @Nullable Revocation revocation;
    private volatile @Nullable Extensions extensions;
    private volatile @Nullable OwnershipCheck ownershipCheck;
    private final @Nullable SharedLease shared;
    /** What the holder was told as its owner value, or will be. */
    private volatile @Nullable String shownValue;

    /**
     * @param fencingToken {@link io.redislock.internal.protocol.AcquireReply#NO_FENCING_TOKEN} when it has none
     */
    public HeldLease(LockEnvironment environment, OwnedKey owned, Validity validity, long fencingToken) {
        this(environment, owned, validity, fencingToken, null);
    }

    private HeldLease(LockEnvironment environment, OwnedKey owned, Validity validity, long fencingToken,
            @Nullable SharedLease shared) {
        this.shared = shared;
        this.environment = environment;
        this.owned = owned;
        this.withheld = shared == null && RequiredReplicas.any(owned.options());
        this.fencingToken = fencingToken;
        this.startNanos = environment.clock().nanoTime();
        this.time = new HoldTime(this, startNanos + options().expiry().toNanos());
        this.lease = new Lease(environment.clock(), validity, this::onLoss);
        this.claims = new Claims(environment.closing());
    }

    /** The replicas have it, and the holder's time begins. Returns false when it was lost before. */
    public synchronized boolean acknowledge() {
        startNanos = environment.clock().nanoTime();
        withheld = !lease.isHeld();
        return !withheld;
    }

    /** Such a lease was never reported as acquired, so its end is not reported either. */
    public boolean isWithheld() {
        if (!RequiredReplicas.any(options())) {
            return false;
        }
        synchronized (this) {
            return withheld;
        }
    }

    /** Called once, before the subscriber gets the lock. */
    public void begin(ContextView subscriber) {
        context = subscriber;
        claims.grantTo(subscriber);
        time.arm();
    }

    /** What is left until the deadline or the end of the longest hold; zero when it is not held. */
    public Duration remaining() {
        return time.remaining();
    }

    public HoldTime time() {
        return time;
    }

    public Claims claims() {
        return claims;
    }

    /** For commands without a subscriber. */
    Context context() {
        return Context.of(context);
    }

    public LockEnvironment environment() {
        return environment;
    }

    public OwnedKey owned() {
        return owned;
    }

    public LockOptions options() {
        return owned.options();
    }

    public Sharing sharing() {
        return owned.key().sharing();
    }

    public long fencingToken() {
        return fencingToken;
    }

    public Lease lease() {
        return lease;
    }

    /** How long it has been held, or was when it ended. */
    public Duration heldFor() {
        return Duration.ofNanos(environment.clock().nanoTime() - startNanos);
    }

    /** Emits the reason once lost; completes empty once released before that. */
    public Mono<LockLoss> lost() {
        return lost.asMono();
    }

    /** See {@link Extensions#extend}. */
    public SubscribedFirst.Step<Boolean> extend(Duration expiry, Duration timeout, boolean patient,
            ContextView context) {
        Extensions own = extensions(); // first, so that a release at the same time finds it, or this finds the release
        return lease.isHeld() ? own.extend(expiry, timeout, patient, context)
                : new SubscribedFirst.Step<>(Mono.just(false), () -> { });
    }

    /** Gives up the extensions under way, if there are any, and then runs the release. */
    void stopExtensions(Runnable release) {
        Extensions running = extensions;
        if (running == null) {
            release.run();
        } else {
            running.stop(release);
        }
    }

    /** The server extended the key after the lease was lost here: the key must be deleted. */
    void releaseProlonged(Duration expiry, ContextView context) {
        Release.inBackground(environment, owned, expiry, context).start();
    }

    /** Another client may have changed the key. */
    public void keyChanged() {
        ownershipCheck().keyChanged();
    }

    /** The expiry was set by the owner value, and may be over before the timer fires. */
    public void expirySet(Validity validity) {
        if (RequiredReplicas.any(options())) {
            extensions().expirySet();
            if (lease.validity().later(validity, environment.clock()) == validity) {
                return; // the replicas may not have it
            }
        }
        if (lease.reset(validity)) {
            environment.clock().schedule(lease::isHeld, lease.remaining());
        }
    }

    void onExtended() {
        time.keepNote();
        environment.signalPromptly(() -> environment.listener().extended(options().name(), key()));
    }

    void onExtensionFailed(Throwable failure) {
        if (lease.suspect()) {
            LOG.warn("The lock {} is suspect: it could not be extended and ends in {} ms unless that succeeds: {}",
                    WireText.shown(key()), lease.remaining().toMillis(), failure.getMessage());
            environment.signalPromptly(() -> {
                if (lease.isHeld()) { // no event follows the end
                    environment.listener().suspect(options().name(), key());
                }
            });
        }
    }

    /** The release, which the first subscriber starts. All get its outcome. */
    public SubscribedFirst.Step<Release.Outcome> release(ContextView context) {
        return new SubscribedFirst.Step<>(holderRelease().outcome(), () -> releaseNow(context));
    }

    /** Releases the lock, if that has not begun yet. */
    public void releaseNow(ContextView context) {
        holderRelease().begin(context);
    }

    /** The holder releases the lock, which is not held from here on. */
    void end() {
        lease.release();
        boolean revoked = wasRevokedBeforeItsEnd();
        time.stop();
        claims.retire();
        if (lease.loss().isEmpty() && !revoked) {
            lost.released();
        }
    }

    /**
     * This lease as that of the next holder; {@code null} when that would differ from a lease of its own: when the
     * key may change without the next holder, or when another than this holder may use its owner value.
     */
    public @Nullable HeldLease handOnTo(LockOptions next) {
        SharedLease common = shared == null ? new SharedLease(environment, owned) : shared;
        boolean alike = !options().isFenced() && serves(options(), next)
                && next.commandTimeout().equals(options().commandTimeout())
                && common.mayBeHandedOn(lease.validity().remaining(environment.clock()))
                && lease.loss().isEmpty() && lease.isBeforeDeadline() && time.leaveFor().toMillis() <= 0;
        boolean untouched = !owned.copyMayFollow() && extensions == null && ownershipCheck == null && !isWithheld();
        if (!alike || !untouched || isRevoked()
                || !SHOWN_VALUE.compareAndSet(this, null, environment.tokens().next().value())) {
            return null;
        }
        return new HeldLease(environment, new OwnedKey(owned.key(), owned.value(), next, false),
                lease.validity(), fencingToken, common);
    }

    /** Whether a lock that was acquired with some options has what others want. */
    public static boolean serves(LockOptions acquired, LockOptions wanted) {
        return wanted.expiry().equals(acquired.expiry()) && wanted.isFenced() == acquired.isFenced()
                && wanted.maxHold().equals(acquired.maxHold())
                && wanted.holdAtLeast().equals(acquired.holdAtLeast())
                && Sharing.of(wanted).equals(Sharing.of(acquired))
                && RequiredReplicas.of(wanted).areCoveredBy(acquired);
    }

    /** The owner value. A lease is not handed on once its holder has asked for it, and could release by it later. */
    public String value() {
        if (shared != null && shownValue == null) {
            shared.valueShown();
        }
        SHOWN_VALUE.compareAndSet(this, null, owned.value());
        return Objects.requireNonNull(shownValue);
    }

    /** What it shares with other holders; {@code null} while it was not handed on to this one. */
    @Nullable SharedLease shared() {
        return shared;
    }

    /** Another lease of this process holds the key now. */
    public void takenOver() {
        lease.lose(LockLoss.TAKEN_OVER);
    }

    /** The locks are closed: the loss is reported to the work under the lock, then the lock is released. */
    public void close() {
        if (!lease.lose(LockLoss.CLOSED) && !claims.isWorkRunning()) {
            releaseNow(context);
        }
    }

    /** See {@link Revocation}. Returns false when the lease has ended. */
    public boolean revoke() {
        Revocation begun = new Revocation(claims.activities());
        synchronized (this) {
            if (isRevoked() || !lease.isHeld()) {
                return lease.isHeld();
            }
            revocation = begun;
        }
        claims.markRevoked();
        Duration heldFor = heldFor();
        LOG.warn("The lock {} was revoked after {} ms", WireText.shown(key()), heldFor.toMillis());
        environment.onTimer(() -> announce(Revocation.REASON, true,
                () -> environment.listener().lost(options().name(), key(), Revocation.REASON, heldFor)));
        return true;
    }

    public boolean isRevoked() {
        return revocation != null;
    }

    /** Waits for a revocation that has just found the lease held, so that only one end is reported. */
    private synchronized boolean wasRevokedBeforeItsEnd() {
        return isRevoked();
    }

    boolean isLeftToExpire() {
        Revocation revoked = revocation;
        return revoked != null && !revoked.isEndOfWorkKnown() || claims.mayOutlastRevocation();
    }

    /** Whether it was revoked, and nothing runs that would signal its end. Its release may be stuck behind the work. */
    boolean isAbandoned() {
        return isLeftToExpire() && claims.activities().stream().allMatch(List::isEmpty);
    }

    /** The handle was dropped without a release. */
    void onDropped() {
        LOG.warn("The lock {} was dropped without a release after {} ms and is released now: use withLock or usingWhen",
                WireText.shown(key()), heldFor().toMillis());
        releaseNow(context);
    }

    /** Why the lock was lost, also when only the release found out. */
    public Optional<LockLoss> loss() {
        return isRevoked() ? Optional.of(Revocation.REASON)
                : lease.loss().or(() -> Optional.ofNullable(release).map(HolderRelease::foundLoss));
    }

    /** Called on the thread that finds the loss, which may be any caller's: so the loss is announced on another. */
    private void onLoss(LockLoss reason) {
        Duration heldFor = heldFor();
        environment.onTimer(() -> {
            time.stop();
            environment.events().lost(this);
            // The subscribers of a revoked lease are told that, even if it ends before they have heard it.
            announce(isRevoked() ? Revocation.REASON : reason, reason == LockLoss.CLOSED,
                    () -> reportLoss(reason, heldFor));
        });
    }

    /** @param release whether to release the key afterwards. Work that still runs does so itself, when it ends. */
    private void announce(LockLoss reason, boolean release, Runnable report) {
        environment.closing().begin();
        lost.announce(reason, environment.clock().threads()::announceLoss, report, () -> {
            if (!claims.isWorkRunning()) {
                if (release) {
                    releaseNow(context);
                }
                claims.retire();
            }
            environment.closing().end();
        });
    }

    /** See {@link LossSignal#afterReport}. */
    void afterLossReport(Runnable task) {
        lost.afterReport(task);
    }

    void reportLoss(LockLoss reason, Duration heldFor) {
        if (isWithheld()) {
            return;
        }
        if (reason != LockLoss.CLOSED || !claims.isOnlyATerm()) {
            logLoss(reason, heldFor);
        }
        if (!wasRevokedBeforeItsEnd()) {
            environment.listener().lost(options().name(), key(), reason, heldFor);
        }
    }

    void logLoss(LockLoss reason, Duration heldFor) {
        LOG.warn("The lock {} was lost after {} ms: {}", WireText.shown(key()), heldFor.toMillis(), reason);
    }

    private synchronized HolderRelease holderRelease() {
        if (release == null) {
            release = new HolderRelease(this);
        }
        return release;
    }

    private synchronized Extensions extensions() {
        if (extensions == null) {
            extensions = new Extensions(this);
        }
        return extensions;
    }

    private synchronized OwnershipCheck ownershipCheck() {
        if (ownershipCheck == null) {
            ownershipCheck = new OwnershipCheck(this);
        }
        return ownershipCheck;
    }

    public String key() {
        return owned.key().name();
    }

    public LockState state() {
        return isRevoked() ? LockState.LOST : lease.state();
    }
}
