package io.redislock.reactor.internal.kept;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.EnclosingLocks;
import io.redislock.reactor.internal.work.EnclosingRequest;
import io.redislock.reactor.internal.work.LockProtectingWork;
import io.redislock.reactor.internal.work.UndecoratedGrantedLock;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Signal;
import reactor.util.context.ContextView;

/** A transaction or a response, which keeps leases past their calls. */
public final class LeaseOwner {

    private record Id(Object issuer, LockKey key) {
    }

    private static final Duration USUAL_MAXIMUM_HOLD = LockOptions.defaults().aroundWork().maxHold().orElseThrow();

    private final @Nullable KeepingResponse response;
    private final Allowance ofTransaction = new Allowance(USUAL_MAXIMUM_HOLD);
    private final AtomicInteger waitingCalls = new AtomicInteger();
    @GuardedBy("this")
    private final Map<Id, KeptKey> keys = new HashMap<>();
    private volatile boolean ended;

    /** @param response {@code null} for a transaction */
    public LeaseOwner(@Nullable KeepingResponse response) {
        this.response = response;
    }

    /** @param timeout what is left of the transaction's timeout, or zero if it declares none */
    public static LeaseOwner ofTransaction(Duration timeout) {
        LeaseOwner owner = new LeaseOwner(null);
        owner.ofTransaction.raiseTo(timeout);
        return owner;
    }

    public static @Nullable LeaseOwner responseOf(ContextView context) {
        return EnclosingRequest.of(context) instanceof KeepingResponse response ? response.locks() : null;
    }

    /**
     * Returns the key's entry if it has a lease. With {@code add}, it also returns an entry without a lease, and
     * creates one unless the owner has ended.
     */
    synchronized @Nullable KeptKey find(Object issuer, LockKey key, boolean add) {
        Id id = new Id(issuer, key);
        KeptKey found = add && !ended ? keys.computeIfAbsent(id, absent -> newKey()) : keys.get(id);
        return found != null && (add || found.lease() != null) ? found : null;
    }

    private KeptKey newKey() {
        return new KeptKey(response, response == null ? ofTransaction : new Allowance(Duration.ZERO));
    }

    /** Lets a transaction keep all its leases for as long as this call, or a lock around it, may be held. */
    public void allowFor(LockOptions call, ContextView context) {
        ofTransaction.raiseTo(call.maxHold().orElse(call.expiry()));
        allowFor(CallContext.of(context).enclosingRunningScope());
    }

    /** A leader's term does not count, because it has no limit. */
    public void allowFor(@Nullable EnclosingLocks enclosing) {
        for (EnclosingLocks scope = enclosing; scope != null; scope = scope.outer()) {
            for (UndecoratedGrantedLock lock : scope.isLeaderTerm() ? List.<UndecoratedGrantedLock>of()
                    : scope.ownGrants()) {
                ofTransaction.raiseTo(lock.options().maxHold().orElse(lock.options().expiry()));
            }
        }
    }

    /**
     * Keeps a lease that was acquired without a turn at this owner.
     *
     * @param handler the work that has returned a response's body. The jobs that it has started do not join the lease.
     * @param tentative whether the response may turn out not to need the lease
     */
    public void adopt(KeepableLock lock, @Nullable EnclosingLocks handler, boolean tentative) {
        KeptKey key = find(lock.issuer(), lock.lockKey(), true);
        if (key != null) {
            key.adopt(lock, handler, tentative);
        }
        if (waitingCalls.get() > 0) {
            giveUpTentativeLeases();
        }
    }

    /**
     * Gives up all tentative leases, and keeps no new ones until the result is disposed of. The waiting call may need
     * one of those keys, or be waiting for a holder that needs one.
     */
    public Disposable onCallWaiting() {
        waitingCalls.incrementAndGet();
        giveUpTentativeLeases();
        return waitingCalls::decrementAndGet;
    }

    public boolean hasEnded() {
        return ended;
    }

    public synchronized boolean keepsLease() {
        for (KeptKey key : keys.values()) {
            if (key.lease() != null) {
                return true;
            }
        }
        return false;
    }

    public synchronized List<LockProtectingWork> locks() {
        List<LockProtectingWork> locks = new ArrayList<>(keys.size());
        for (KeptKey key : keys.values()) {
            KeepableLock lease = key.lease();
            if (lease != null) {
                locks.add(lease);
            }
        }
        return locks;
    }

    /** Like {@link #release}, and nothing is kept afterwards. */
    public Mono<Void> end() {
        ended = true;
        return release();
    }

    /**
     * The caller must subscribe to the result, which starts the releases. A cancel does not stop them. The result
     * completes when they are answered, or fails if a lease was lost.
     */
    public Mono<Void> release() {
        return release(key -> true);
    }

    private synchronized Mono<Void> release(Predicate<KeptKey> chosen) {
        if (keys.isEmpty()) {
            return Mono.empty();
        }
        List<KeptKey> released = new ArrayList<>(keys.size());
        keys.values().removeIf(key -> chosen.test(key) && released.add(key));
        if (released.size() == 1) {
            return Mono.defer(released.get(0)::end).cache();
        }
        return Flux.fromIterable(released).flatMap(key -> key.end().materialize(), Integer.MAX_VALUE)
                .filter(Signal::isOnError).takeLast(1).<Void>dematerialize().then().cache();
    }

    public void giveUpTentativeLeases() {
        release(KeptKey::isTentative).onErrorComplete().subscribe();
    }
}
