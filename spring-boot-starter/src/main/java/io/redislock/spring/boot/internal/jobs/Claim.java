package io.redislock.spring.boot.internal.jobs;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.LockInfo;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.thread.CallingThread;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/**
 * One instance's view of the claim for one tick. The claim has several keys, of which a winner needs all. It is
 * <i>provisional</i> while they expire within {@link #LEASE}, and <i>final</i> if they last longer. They are set with
 * {@code take}, which holds no lease and so shows in no meter.
 *
 * <p>Operations run one after another, and are never cancelled, because a renewal that came late would shorten a final
 * claim. One that fails may still have changed a key, so each attempt has a value of its own, and releases the last.
 * Their replies bypass the locks' configured scheduler, in whose queue a provisional claim could expire.
 */
final class Claim {

    enum Status { OURS, PROVISIONAL, FINAL, FREE, UNKNOWN }

    static final Duration LEASE = Duration.ofSeconds(3);
    /** A loser that looked sooner would find the claim provisional, and compete for Redis with the winners. */
    private static final Duration WINNERS_USUAL_TIME = Duration.ofMillis(200);

    private final TimeSource time;
    private final ReactiveRedisLocks locks;
    private final List<String> keys;
    private final String claimant;
    private final Context context;
    private final UUID id;
    private final AtomicInteger attempts = new AtomicInteger();
    @GuardedBy("this")
    private Mono<?> lastOperation = Mono.empty();
    private volatile String value = "";
    /** How many of the keys, from the first, may have {@link #value}. */
    private volatile int taken;
    private volatile boolean kept;
    private volatile @Nullable String winner;

    /** @param claimant is stored in the keys, for the other instances to read */
    Claim(TimeSource time, ReactiveRedisLocks locks, List<String> keys, UUID id, String claimant, Context context) {
        this.time = time;
        this.id = id;
        this.locks = locks;
        this.keys = keys;
        this.claimant = claimant;
        this.context = context;
    }

    /** The claimant of a claim that was found final, if it has left its name. */
    @Nullable String winner() {
        return winner;
    }

    Mono<Status> take() {
        return inTurn(() -> takeAll().flatMap(won -> won ? Mono.just(Status.OURS)
                : time.delayThenLeaveTimerThread(WINNERS_USUAL_TIME).then(read())));
    }

    /** Gives up this instance's own claim first. */
    Mono<Status> look() {
        return inTurn(() -> releaseAll().then(read()));
    }

    /** Emits false if another instance has taken the claim over. */
    Mono<Boolean> renew() {
        return inTurn(() -> kept || taken == 0 ? Mono.just(true) : hold(LEASE));
    }

    /**
     * Emits whether the claim is now final, and this instance's for good.
     *
     * @param keep asked once Redis has made the claim final, and before any other operation runs
     */
    Mono<Boolean> makeFinal(Duration life, BooleanSupplier keep) {
        return inTurn(() -> kept ? Mono.just(false) : hold(life).map(held -> {
            kept = held && keep.getAsBoolean();
            return kept;
        }));
    }

    /** Ignores a failure, after which a provisional claim expires. */
    Mono<Void> release() {
        return inTurn(this::releaseAll).onErrorComplete();
    }

    /** A claim that has expired is taken again, if it is still free. */
    private Mono<Boolean> hold(Duration life) {
        Mono<Boolean> extended = Flux.fromIterable(keys).concatMap(key -> locks.extend(key, value, life))
                .all(Boolean::booleanValue);
        return (taken == keys.size() ? extended : Mono.just(false))
                .flatMap(held -> held ? Mono.just(true) : takeAll().flatMap(won -> won ? extended : Mono.just(false)));
    }

    private Mono<Boolean> takeAll() {
        return releaseAll().then(Mono.defer(() -> {
            value = id + "-" + attempts.incrementAndGet() + " " + claimant;
            return takeFrom(0);
        }));
    }

    private Mono<Boolean> takeFrom(int index) {
        if (kept || index == keys.size()) {
            return Mono.just(!kept);
        }
        taken = index + 1;
        return locks.take(keys.get(index), value, LEASE).flatMap(won -> {
            if (won) {
                return takeFrom(index + 1);
            }
            taken = index;
            return releaseAll().thenReturn(false);
        });
    }

    private Mono<Void> releaseAll() {
        return kept ? Mono.empty() : Flux.fromIterable(keys.subList(0, taken))
                .concatMap(key -> locks.release(key, value)).then().doOnSuccess(done -> taken = 0);
    }

    private Mono<Status> read() {
        return Flux.fromIterable(keys).concatMap(locks::inspect).filter(LockInfo::isHeld).next()
                .flatMap(held -> isFinal(held) ? readWinner(held.key()).thenReturn(Status.FINAL)
                        : Mono.just(Status.PROVISIONAL))
                .defaultIfEmpty(Status.FREE);
    }

    private static boolean isFinal(LockInfo key) {
        return key.holders().stream()
                .anyMatch(holder -> holder.remaining().map(left -> left.compareTo(LEASE) > 0).orElse(true));
    }

    private Mono<String> readWinner(String key) {
        return locks.query(key).filter(text -> text.contains(" "))
                .doOnNext(text -> winner = text.substring(text.indexOf(' ') + 1)).onErrorComplete();
    }

    /** The last operator restores the thread-locals of each subscriber. */
    private synchronized <T> Mono<T> inTurn(Supplier<Mono<T>> operation) {
        Mono<T> next = lastOperation.onErrorComplete().then(Mono.defer(operation))
                .contextWrite(ofSubscriber -> CallingThread.markAsAwaited(context)).cache();
        lastOperation = next;
        return next.contextWrite(Function.identity());
    }
}
