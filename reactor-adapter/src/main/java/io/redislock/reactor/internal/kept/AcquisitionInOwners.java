package io.redislock.reactor.internal.kept;

import io.redislock.LockLostException;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.composed.ReentrantJoinAndDeadlockCheck;
import io.redislock.reactor.internal.composed.WaitBudget;
import io.redislock.reactor.internal.kept.TransactionFinder.Owners;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.CallContext;
import java.time.Duration;
import java.util.List;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOCK_LOG;

/**
 * A call inside transactions or a request. It looks for a kept lease to join, from the innermost owner outwards. It
 * takes a turn at each owner that keeps its key, or is going to. If it ends without a handle, in any way, it gives all
 * its turns back.
 */
public final class AcquisitionInOwners implements Disposable {

    /** What the call does without an owner. Neither {@code Mono} is ever cancelled. */
    public record Engine(TimeSource time, Mono<? extends KeepableLock> acquire, Mono<? extends KeepableLock> reportBusy,
            Runnable onWait) {
    }

    private static final String KEPT_BY_OWN_THREAD = "the transaction on the thread that made this call keeps the key "
            + "until it commits. If that transaction needs the result, call BlockingLocks in it";

    /** It is static, so that it also covers locks that the application has built itself. */
    private static volatile TransactionFinder transactions = new TransactionFinder() {
    };

    private final ReentrantJoinAndDeadlockCheck call;
    private final ContextView context;
    private final Owners owners;
    /** The transactions of the caller's thread that are not known to wait for the call. */
    private final List<LeaseOwner> unaware;
    private final Disposable.Composite turns = Disposables.composite();

    private AcquisitionInOwners(ReentrantJoinAndDeadlockCheck call, ContextView context, Owners owners,
            List<LeaseOwner> unaware) {
        this.unaware = unaware;
        this.call = call;
        this.context = context;
        this.owners = owners;
    }

    public static void setTransactionFinder(TransactionFinder installed) {
        transactions = installed;
    }

    public static TransactionFinder transactions() {
        return transactions;
    }

    /** One of several permits protects no write, and a leader's term is meant to outlast any transaction. */
    public static boolean isKeptByTransactions(LockOptions options, ContextView context) {
        return options.permits().orElse(1) == 1 && !CallContext.of(context).isForLeaderTerm();
    }

    /** Returns {@code null} if no owner matters for the call. */
    public static @Nullable AcquisitionInOwners find(Object issuer, LockKey key, LockOptions options,
            ContextView context, Object subscriber) {
        Owners owners = isKeptByTransactions(options, context)
                ? transactions.findAround(context, subscriber, key.name(), options) : Owners.NONE;
        for (LeaseOwner transaction : owners.awaited() || owners.firstKeeps() ? owners.all() : List.<LeaseOwner>of()) {
            transaction.allowFor(options, context);
        }
        List<LeaseOwner> unaware = owners.awaited() ? List.of() : owners.all();
        if (!owners.awaited() && (!owners.firstKeeps() || isKeptByAny(unaware, issuer, key))) {
            owners = Owners.NONE;
        }
        LeaseOwner response = LeaseOwner.responseOf(context);
        KeptKey ofResponse = response == null ? null : response.find(issuer, key, false);
        if (response != null && ofResponse != null && !new Awaiter(context, subscriber).isJobOf(ofResponse)) {
            owners = new Owners(Stream.concat(owners.all().stream(), Stream.of(response)).toList(),
                    owners.firstKeeps(), true);
        }
        return owners.all().isEmpty() && unaware.isEmpty() ? null : new AcquisitionInOwners(
                new ReentrantJoinAndDeadlockCheck(issuer, key, options), context, owners, unaware);
    }

    private static boolean isKeptByAny(List<LeaseOwner> owners, Object issuer, LockKey key) {
        return owners.stream().anyMatch(owner -> owner.find(issuer, key, false) != null);
    }

    /** Never cancel the result. To abort the call, dispose of this object and cancel the engine's waiter. */
    public Mono<KeepableLock> acquire(Engine engine) {
        return acquireFrom(0, engine, engine.time.startCountdown(WaitBudget.totalWait(call.options())))
                .switchIfEmpty(Mono.fromRunnable(() -> onBusy(true)))
                .onErrorMap(LockNotAcquiredException.class, busy -> onBusy(CallContext.skipsIfBusy(context))
                        ? busy.withHint(KEPT_BY_OWN_THREAD) : busy)
                .doOnError(failure -> dispose());
    }

    /** Returns whether the key was busy because a transaction on the caller's own thread keeps it. */
    private boolean onBusy(boolean skipped) {
        dispose();
        boolean keptOut = isKeptByAny(unaware, call.issuer(), call.key());
        if (keptOut && skipped) {
            LOCK_LOG.warn("A call for the lock {} was skipped as busy: {}", WireText.shown(call.key().name()),
                    KEPT_BY_OWN_THREAD);
        }
        return keptOut;
    }

    @Override
    public void dispose() {
        turns.dispose();
    }

    private Mono<KeepableLock> acquireFrom(int index, Engine engine, Supplier<Duration> wait) {
        if (index == owners.all().size()) {
            return Mono.from(engine.acquire);
        }
        boolean keeps = index == 0 && owners.firstKeeps();
        Mono<KeepableLock> outside = Mono.defer(() -> acquireFrom(index + 1, engine, wait));
        KeptKey key = owners.all().get(index).find(call.issuer(), call.key(), keeps);
        if (key == null) {
            return outside;
        }
        Turn turn = new Turn(key, call.options().isReadLock(), keeps);
        boolean free = key.enter(turn);
        if (!turns.add(turn)) {
            return Mono.empty();
        }
        return (free ? Mono.just(true) : await(turn, engine, wait.get())).flatMap(admitted -> admitted
                ? joinOr(key, outside).doOnNext(lock -> lock.addTurn(turn))
                : Mono.fromRunnable(this::dispose).then(engine.reportBusy));
    }

    private static Mono<Boolean> await(Turn turn, Engine engine, Duration wait) {
        if (wait.isNegative() || wait.isZero()) {
            return Mono.just(false);
        }
        engine.onWait.run();
        // Switch threads, so that a call does not run on the stack of the previous call's release.
        return turn.admitted.asMono().or(engine.time.delay(wait).map(over -> false))
                .delayUntil(admitted -> engine.time.delayThenLeaveTimerThread(Duration.ZERO));
    }

    private Mono<KeepableLock> joinOr(KeptKey key, Mono<KeepableLock> outside) {
        KeepableLock lease = key.lease();
        if (lease == null) {
            return outside;
        }
        LockLostException loss = lease.errorIfLost();
        if (loss != null) {
            return Mono.error(loss);
        }
        String obstacle = call.findReasonNotToJoin(lease, "earlier");
        if (obstacle == null) {
            return lease.joinOnTerms(call.options(), context).switchIfEmpty(outside);
        }
        return key.yieldsToCallThatNeedsMore() ? key.giveUpLease().thenReturn(true).flatMap(released -> outside)
                : Mono.error(new IllegalStateException("The lock " + WireText.shown(call.key().name())
                        + " cannot be acquired: until it ends, the enclosing transaction or response " + obstacle));
    }
}
