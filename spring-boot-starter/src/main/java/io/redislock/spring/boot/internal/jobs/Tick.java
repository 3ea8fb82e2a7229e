package io.redislock.spring.boot.internal.jobs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.closing.DrainHold;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.EnclosingWork;
import io.redislock.reactor.internal.work.SingleLockGuard;
import io.redislock.reactor.internal.work.WorkProtocol;
import io.redislock.reactor.internal.work.WorkScope;
import io.redislock.spring.boot.internal.jobs.Claim.Status;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import reactor.core.CoreSubscriber;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

import static io.redislock.RedisLockException.busy;
import static io.redislock.RedisLockException.unavailable;

/**
 * One trigger of a cron job on one instance. It repeats a step until the tick has an outcome.
 *
 * <pre>{@code
 *   WATCHING <-- another has the claim -- CONTENDING -- claim taken --> CLAIMED -- lock, final claim --> BEGUN
 *            -- the claim is free again ->           <----- yield -----    |
 *                                                                          '-- advice declines --> DECLINED
 * }</pre>
 *
 * <p>Only a winner runs the job's advice. Before its work begins, the winner <i>yields</i> if it loses the claim,
 * cannot reach Redis, or starts to shut down. That cancels the advice, and frees the claim.
 *
 * <p>A stopping instance gives the others a head start, and then competes again, because it may be the only one. A
 * drain therefore waits for a tick that is contending or claimed.
 */
public final class Tick {

    private enum State { CONTENDING, WATCHING, CLAIMED, DECLINED, BEGUN }

    /** The pauses between steps double, and have jitter, which settles a split vote on Redlock. */
    private static final long FIRST_PAUSE_MILLIS = 16;
    private static final long LONGEST_PAUSE_MILLIS = 256;

    private final TimeSource time;
    private final Claim claim;
    private final TickTimes times;
    private final DrainHold drain;
    private final boolean skipIfBusy;
    private final Runnable onStart;
    @GuardedBy("this")
    private State state = State.CONTENDING;
    @GuardedBy("this")
    private long pauseMillis = FIRST_PAUSE_MILLIS;
    /**
     * Whether another instance's provisional claim has disappeared. That instance may have died holding the job's lock,
     * so a busy key then counts as a miss rather than a skip.
     */
    @GuardedBy("this")
    private boolean sawClaimVanish;
    /**
     * Completing this sink cancels the advice. Each run of the advice gets a new sink, which also identifies that run.
     */
    private volatile Sinks.Empty<Void> yielded = Sinks.empty();
    private volatile @Nullable Object adviceThatBegan;
    /** Why the work has not begun. It is recorded at the lock, because advice may hide or wrap an error. */
    private volatile @Nullable Throwable obstacle;
    /** How the last run of the work has ended. Advice may repeat the work. */
    private volatile @Nullable TickOutcome result;
    private volatile @Nullable TickOutcome outcome;

    /**
     * @param drain must be in the context of the claim's calls
     * @param onStart runs once, just before the work begins
     */
    Tick(TimeSource time, Claim claim, TickTimes times, DrainHold drain, boolean skipIfBusy, Runnable onStart) {
        this.time = time;
        this.claim = claim;
        this.times = times;
        this.drain = drain;
        this.skipIfBusy = skipIfBusy;
        this.onStart = onStart;
    }

    /** @param job the method with all its advice, in which the lock must call {@link #throughLock} */
    Flux<Object> run(Flux<Object> job) {
        return Mono.defer(() -> mayClaim() ? claim.take() : claim.look())
                .doOnError(failure -> obstacle = failure).onErrorReturn(unavailable(), Status.UNKNOWN)
                .flatMapMany(status -> onStatus(status) ? asWinner(job) : Flux.empty())
                .concatWith(Mono.defer(() -> outcome == null ? pause() : Mono.empty()))
                .repeat(() -> outcome == null)
                .doOnError(failure -> outcome = result == TickOutcome.CUT_OFF ? result : TickOutcome.FAILED)
                .doFinally(signal -> claim.release().doFinally(released -> drain.dispose()).subscribe());
    }

    /**
     * Call this when {@link #run} has ended. After a cancel, the outcome follows from the state. A tick that the drain
     * does not wait for is left to the other instances, and does not count as missed.
     */
    synchronized TickOutcome outcome() {
        return outcome != null ? outcome : switch (state) {
            case BEGUN -> TickOutcome.CUT_OFF;
            case WATCHING, DECLINED -> TickOutcome.ELSEWHERE;
            case CONTENDING, CLAIMED -> drain.isAwaited() ? TickOutcome.MISSED : TickOutcome.ELSEWHERE;
        };
    }

    @Nullable Throwable obstacle() {
        return obstacle;
    }

    private synchronized boolean mayClaim() {
        times.noticeStop();
        return state == State.CONTENDING && times.mayClaim();
    }

    /** Returns whether this instance has won. */
    private boolean onStatus(Status status) {
        State next = decide(status);
        drain.setNeeded(next == State.CONTENDING || next == State.CLAIMED);
        return next == State.CLAIMED;
    }

    private synchronized State decide(Status status) {
        boolean othersAreOnIt = status == Status.PROVISIONAL || state != State.CONTENDING || drain.cameTooLate();
        sawClaimVanish |= state == State.WATCHING && status == Status.FREE;
        if (state == State.BEGUN) {
            outcome = result; // advice returned early, and left the work running in the background
        } else if (status == Status.OURS) {
            state = State.CLAIMED;
            obstacle = null;
            yielded = Sinks.empty();
        } else if (status == Status.FINAL || othersAreOnIt && times.isStopping()) {
            outcome = TickOutcome.ELSEWHERE;
        } else if (times.isTooLate(status)) {
            outcome = TickOutcome.MISSED;
        } else if (state != State.DECLINED && status != Status.UNKNOWN) {
            state = status == Status.PROVISIONAL ? State.WATCHING : State.CONTENDING;
        }
        return state;
    }

    private synchronized Mono<Void> pause() {
        pauseMillis = Math.min(LONGEST_PAUSE_MILLIS, 2 * pauseMillis);
        long jittered = time.random().nextLong(pauseMillis / 8, pauseMillis);
        return time.delayThenLeaveTimerThread(Duration.ofMillis(jittered)).then();
    }

    private Flux<Object> asWinner(Flux<Object> job) {
        Mono<Boolean> renewal = time.delayThenLeaveTimerThread(Claim.RENEWAL_INTERVAL)
                .flatMap(due -> mustYield() ? Mono.just(false) : claim.renew().onErrorReturn(true));
        return Flux.using(() -> renewal.repeat(() -> isIn(State.CLAIMED)).all(Boolean::booleanValue)
                                .filter(held -> !held).subscribe(lost -> yieldClaim()),
                        renewing -> drain.moveToScheduler().flatMapMany(moved -> job).takeUntilOther(yielded.asMono()),
                        Disposable::dispose)
                .onErrorComplete(failure -> !isIn(State.BEGUN) && isAboutTheLock(obstacle))
                .concatWith(Mono.defer(this::afterAdvice));
    }

    private synchronized Mono<Void> afterAdvice() {
        Throwable failure = obstacle;
        if (state == State.BEGUN) {
            outcome = result;
        } else if (state == State.CLAIMED && failure != null && busy().test(failure)) {
            // The claim is made final without a run, because the other instances would find the key busy too.
            state = State.CONTENDING;
            TickOutcome notRun = skipIfBusy && !sawClaimVanish ? TickOutcome.SKIPPED : TickOutcome.MISSED;
            return claim.makeFinal(times.lifeOfFinalClaim(), () -> true).filter(Boolean::booleanValue)
                    .doOnNext(kept -> outcome = notRun).onErrorComplete().then();
        } else if (state == State.CLAIMED) {
            state = isAboutTheLock(failure) ? State.CONTENDING : State.DECLINED;
        }
        return claim.release();
    }

    /**
     * Takes the job's lock, and runs the work if the claim can then be made final. If advice calls the method again
     * after the work has begun, as a retry does, that call takes the lock in the ordinary way.
     *
     * @param locking takes the lock with the given options, around the given work
     */
    public Flux<Object> throughLock(LockOptions options, Function<RedisLock, ? extends Publisher<?>> work,
            BiFunction<LockOptions, Function<RedisLock, Publisher<?>>, Publisher<Object>> locking) {
        boolean repeated = isIn(State.BEGUN);
        Object advice = yielded;
        AtomicReference<RedisLock> held = new AtomicReference<>();
        AtomicBoolean ended = new AtomicBoolean(); // a cancel may follow the end
        BiConsumer<TickOutcome, @Nullable Throwable> end = (how, failure) -> {
            if (!ended.getAndSet(true)) {
                onLockCallEnded(how, failure);
            }
        };
        return Flux.from(locking.apply(repeated ? options : options.waitAtMost(times.waitLeft()), lock -> {
            held.set(lock);
            return repeated ? work.apply(lock)
                    : begin(lock, advice).flatMap(begun -> drain.moveToScheduler())
                            .flatMapMany(moved -> runPostponed(work, lock));
        })).contextWrite(caller -> repeated ? caller : CallContext.withOwnMoveToScheduler(caller))
                // Move a failed acquisition to the configured scheduler too, because advice that handles it may block.
                .onErrorResume(failure -> !repeated && held.get() == null,
                        failure -> drain.moveToScheduler().then(Mono.error(failure)))
                .doOnComplete(() -> end.accept(TickOutcome.RAN, null))
                .doOnCancel(() -> end.accept(TickOutcome.CUT_OFF, null))
                .doOnError(failure -> end.accept(held.get() != null && held.get().loss().isPresent()
                        ? TickOutcome.CUT_OFF : TickOutcome.FAILED, failure));
    }

    /**
     * The work begins only when Redis has confirmed the final claim, which is after {@code withLock} has subscribed.
     * This method therefore repeats the safeguards of {@code withLock}. It checks that the lock is still held, and
     * defers the release until {@code subscribe} has returned. It also passes a fatal error to {@code onError}, where
     * Reactor would only throw it.
     */
    private static Flux<Object> runPostponed(Function<RedisLock, ? extends Publisher<?>> work, RedisLock lock) {
        return new Flux<>() {
            @Override
            public void subscribe(CoreSubscriber<? super Object> actual) {
                EnclosingWork scope = Objects.requireNonNull(WorkScope.current(actual.currentContext()));
                Disposable running = scope.deferRelease();
                try {
                    Flux.defer(() -> {
                        WorkProtocol.requireHeld(new SingleLockGuard(lock));
                        return Flux.<Object>from(work.apply(lock));
                    }).subscribe(actual);
                } catch (Throwable fatal) {
                    actual.onError(fatal);
                } finally {
                    running.dispose();
                }
            }
        };
    }

    /** Completes empty if the work must not begin. */
    private Mono<Boolean> begin(RedisLock lock, Object advice) {
        return (mustYield() ? Mono.just(false)
                : claim.makeFinal(times.lifeOfFinalClaim(), () -> tryBegin(lock, advice)))
                .doOnNext(first -> {
                    if (first) {
                        onStart.run();
                    }
                })
                .doOnError(failure -> obstacle = failure).onErrorReturn(false).map(ours -> advice == adviceThatBegan)
                .doOnNext(begun -> {
                    if (begun) {
                        drain.dispose();
                    } else {
                        yieldClaim();
                    }
                }).filter(Boolean::booleanValue);
    }

    /**
     * The lock and the time are checked again, because the process may have paused. A declined tick can still begin,
     * because advice that returns early may have started the call in the background.
     */
    private synchronized boolean tryBegin(RedisLock lock, Object advice) {
        if ((state == State.CLAIMED || state == State.DECLINED) && outcome == null && lock.isAcquired()
                && !times.isNextTickDue()) {
            state = State.BEGUN;
            adviceThatBegan = advice;
            return true;
        }
        return false;
    }

    private synchronized void onLockCallEnded(TickOutcome how, @Nullable Throwable failure) {
        if (state == State.BEGUN) {
            result = how;
        } else if (failure != null) {
            obstacle = failure;
        }
    }

    private synchronized boolean mustYield() {
        return times.noticeStop() && times.mayOthersClaim() || times.isNextTickDue();
    }

    private void yieldClaim() {
        Sinks.Empty<Void> signal;
        synchronized (this) {
            if (state != State.CLAIMED) {
                return;
            }
            state = State.CONTENDING;
            signal = yielded;
        }
        signal.tryEmitEmpty();
    }

    private synchronized boolean isIn(State expected) {
        return state == expected;
    }

    private static boolean isAboutTheLock(@Nullable Throwable failure) {
        return failure instanceof LockLostException || failure != null && busy().or(unavailable()).test(failure);
    }
}
