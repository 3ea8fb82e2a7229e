package io.redislock.reactor;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.internal.lease.Expiry;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.holding.CallTerms;
import io.redislock.reactor.internal.holding.HeldLease;
import io.redislock.reactor.internal.holding.ReentrantHolders;
import io.redislock.reactor.internal.kept.AcquisitionInOwners;
import io.redislock.reactor.internal.kept.KeepableLock;
import io.redislock.reactor.internal.kept.LeaseOwner;
import io.redislock.reactor.internal.kept.Turn;
import io.redislock.reactor.internal.operator.SubscribedFirst;
import io.redislock.reactor.internal.releasing.ReleaseSender.Outcome;
import io.redislock.reactor.internal.time.HoldLimit;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.ThreadLocalRestoringSubscriber;
import io.redislock.reactor.internal.work.UndecoratedGrantedLock;
import io.redislock.reactor.internal.work.WorkEnd;
import java.lang.ref.Reference;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/** The user's handle. What it returns keeps it reachable, because a lease without a handle is no longer renewed. */
final class LockHandle implements RedisLock, KeepableLock {

    private final HeldLease held;
    private final ReentrantHolders.Holder holder;
    /** The handle that acquired the lease, which is renewed only while that one is reachable. */
    private final LockHandle first;
    private final LockOptions options;
    /** The lease may refer to it only weakly. */
    private final Context context;
    /** The call that has acquired the lease, or an owner's later call, which counts as acquiring it. */
    private volatile ReentrantHolders.Holder acquirer;
    /** Whether it has joined as a reader after that call's end. A chain of such readers would starve writers. */
    private volatile boolean lateReader;
    /** Is set once at most. */
    private volatile @Nullable CallTerms terms;
    private volatile @Nullable Disposable afterRelease;
    /** Changes only under the monitor, which is the holder's, because the application can lock on this object. */
    private volatile List<Turn> turns = List.of();

    LockHandle(HeldLease held) {
        this(held, held.holders().firstHolder(), null, held.options());
    }

    private LockHandle(HeldLease held, ReentrantHolders.Holder holder, @Nullable LockHandle first, LockOptions own) {
        this.held = held;
        this.holder = holder;
        this.first = first == null ? this : first;
        this.options = own;
        this.context = first == null ? held.passContextToHandle() : first.context;
        this.acquirer = holder;
    }

    RedisLock asJobOfLeader() {
        holder.markAsNestedInLeaderWork();
        return this;
    }

    @Override
    public RedisLock handle() {
        return this;
    }

    @Override
    public void onUsed() {
        held.onUsed();
        if (terms != null) {
            terms.start(Duration.ZERO);
        }
        turns.forEach(turn -> turn.onUsed(this));
    }

    @Override
    public void addTurn(Turn turn) {
        synchronized (holder) {
            if (holder.isOpen()) {
                List<Turn> more = new ArrayList<>(turns);
                more.add(turn);
                turns = more;
                return;
            }
        }
        turn.dispose();
    }

    void disposeAfterRelease(Disposable disposable) {
        afterRelease = disposable;
    }

    /** Releases a lock whose subscriber was cancelled. */
    void abandon(ContextView context) {
        releaseHolder(context).start().run();
    }

    @Override
    public LockKey lockKey() {
        return held.ownedKey().key();
    }

    @Override
    public LockOptions options() {
        return options;
    }

    @Override
    public boolean hasJoined() {
        return first != this;
    }

    @Override
    public Object issuer() {
        return held.leases();
    }

    @Override
    public @Nullable UndecoratedGrantedLock join(ContextView acquisition) {
        return join(turn -> true, options, acquisition);
    }

    @Override
    public @Nullable UndecoratedGrantedLock joinAsReader(LockOptions call, ContextView acquisition) {
        LockHandle handle = lateReader ? null : join(turn -> true, options, acquisition);
        if (handle != null) {
            handle.lateReader = !acquirer.isOpen();
            handle.terms = CallTerms.startForReader(held, call, options.maxHold().orElseThrow(), acquisition);
            handle.holder.recordJoin(handle, true);
        }
        return handle;
    }

    private @Nullable LockHandle join(Predicate<Turn> shared, LockOptions own, ContextView acquisition) {
        ReentrantHolders.Holder joined = holder.addNestedHolder(acquisition);
        if (joined == null) {
            return null;
        }
        LockHandle handle = new LockHandle(held, joined, first, own);
        handle.acquirer = acquirer;
        joined.recordJoin(handle, holder.isInJoinedReader());
        for (Turn turn : turns) {
            if (shared.test(turn) && turn.tryShare()) {
                handle.addTurn(turn);
            }
        }
        return handle;
    }

    @Override
    public @Nullable KeepableLock joinAsOwner(Predicate<Turn> shared, ContextView owner) {
        return join(shared, options, owner);
    }

    @Override
    public TimeSource time() {
        return held.clock();
    }

    @Override
    public Duration timeLeftOfCall() {
        return terms != null ? terms.remaining()
                : hasJoined() ? options.maxHold().orElse(options.expiry()) : held.time().timeLeftOfFirstCall();
    }

    @Override
    public Disposable addLimit(HoldLimit limit) {
        return held.time().add(limit);
    }

    @Override
    public Mono<KeepableLock> joinOnTerms(LockOptions own, ContextView acquisition) {
        LockHandle handle = join(turn -> true, own, acquisition);
        if (handle == null) {
            return Mono.empty();
        }
        handle.acquirer = handle.holder;
        handle.terms = new CallTerms(held, own, acquisition);
        first.takeOverLimitsOfLease();
        if (held.renewForOwner(first, own.expiry())) {
            return Mono.just(handle);
        }
        return handle.extend(own.expiry(), false).<KeepableLock>flatMap(extended -> extended ? Mono.just(handle)
                        : Mono.error(createLossError(loss().orElse(LockLoss.EXPIRED))))
                .doOnError(failure -> handle.abandon(acquisition));
    }

    @Override
    public boolean isReleasedByHolder() {
        return !holder.isOpen();
    }

    @Override
    public boolean isKeptAfterClose() {
        return holder.isOpen() && held.loss().orElse(null) == LockLoss.CLOSED && held.lease().state() == LockState.LOST
                && held.lease().isBeforeDeadline();
    }

    private boolean hasLeft() {
        return holder.hasLeftWhileHeld();
    }

    @Override
    public String key() {
        return held.key();
    }

    @Override
    public String value() {
        return held.value();
    }

    @Override
    public OptionalLong fencingToken() {
        return options.isFenced() ? OptionalLong.of(held.fencingToken()) : OptionalLong.empty();
    }

    @Override
    public boolean isAcquired() {
        return !hasLeft() && held.lease().isHeld() && !held.isRevoked();
    }

    @Override
    public LockState state() {
        return hasLeft() ? LockState.RELEASED : held.isRevoked() ? LockState.LOST : held.lease().state();
    }

    @Override
    public Duration remaining() {
        Duration ofLease = hasLeft() || held.isRevoked() ? Duration.ZERO : held.time().timeUntilExpiryOrMaxHold();
        return terms == null ? ofLease : Collections.min(List.of(ofLease, terms.remaining()));
    }

    @Override
    public Mono<Boolean> extend(Duration expiry) {
        return extend(expiry, true);
    }

    private Mono<Boolean> extend(Duration expiry, boolean byApplication) {
        Duration asked = Expiry.onTheWire("expiry", expiry);
        return held.signals().publishOnScheduler(lockKey(), keepReachable(new SubscribedFirst<>(context -> {
            if (hasLeft() || held.isRevoked()) {
                return SubscribedFirst.Step.of(false);
            }
            if (terms != null) {
                terms.onExtended(asked);
            }
            if (byApplication) {
                turns.forEach(turn -> turn.onExtended(asked, time()));
            }
            return held.extend(asked, options.commandTimeout(), false, context);
        })));
    }

    @Override
    public Mono<Boolean> release() {
        Mono<Boolean> release = holder.delayDrainIfLeaderJob(held.signals()
                .publishReleaseOnScheduler(new SubscribedFirst<>(this::releaseStep)
                .map(outcome -> outcome == Outcome.DELETED && (hasLeft() || !held.isRevoked()))));
        Disposable after = afterRelease;
        return after == null ? release : release.doFinally(end -> after.dispose());
    }

    private SubscribedFirst.Step<Outcome> releaseStep(ContextView context) {
        if (holder.isBare() && isAcquired() && AcquisitionInOwners.isKeptByTransactions(options, context)) {
            // The acquisition may not have seen the transaction in which the handle is used.
            LeaseOwner transaction = AcquisitionInOwners.transactions().findAroundRelease(context);
            if (transaction != null) {
                transaction.allowFor(options, context);
                transaction.adopt(this, null, false);
            }
        }
        return releaseHolder(context);
    }

    private SubscribedFirst.Step<Outcome> releaseHolder(ContextView context) {
        if (!turns.isEmpty()) {
            leaveTurns(context);
        }
        if (terms != null) {
            terms.removeLimit();
        }
        if (!holder.endAndCheckIfLast(held.lease().isHeld() && !held.isRevoked())) {
            return SubscribedFirst.Step.of(hasLeft() ? Outcome.DELETED : Outcome.UNANSWERED);
        }
        // The end of inner work says nothing about how the outer work has ended.
        return held.release(first == this ? context : Context.of(context).delete(WorkEnd.class));
    }

    private void takeOverLimitsOfLease() {
        synchronized (holder) {
            if (first == this && terms == null && !turns.isEmpty()) {
                terms = CallTerms.ofFirstCall(held);
            }
        }
    }

    private void leaveTurns(ContextView context) {
        takeOverLimitsOfLease();
        List<Turn> ended;
        synchronized (holder) {
            ended = turns;
            turns = List.of();
        }
        if (first == this && terms != null && !held.renewForOwner(this, options.expiry())) {
            held.extend(options.expiry(), options.commandTimeout(), true, context).start().run();
        }
        Duration hold = terms == null ? Duration.ZERO : terms.end();
        ended.forEach(turn -> turn.leave(hold, time()));
    }

    @Override
    public Mono<LockLoss> lost() {
        return ThreadLocalRestoringSubscriber.publishInCallerContext(null,
                keepReachable(holder.lossUnlessLeftFirst(held.lost())));
    }

    @Override
    public Optional<LockLoss> loss() {
        return hasLeft() ? Optional.empty() : held.loss();
    }

    @Override
    public boolean isRevoked() {
        return !hasLeft() && held.isRevoked();
    }

    /** While the signals are subscribed to, their subscriber refers to this handle. */
    private <T> Mono<T> keepReachable(Mono<T> signals) {
        return signals.doFinally(end -> Reference.reachabilityFence(this));
    }

    /** The owner value is left out: a reader of the log could release the lock with it. */
    @Override
    public String toString() {
        return "RedisLock[key=" + WireText.shown(key())
                + (held.options().isFenced() ? ", fencingToken=" + held.fencingToken() : "")
                + ", state=" + state() + ", remaining=" + remaining() + ']';
    }
}
