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
 * One instance's view of the claim for one tick. A winner needs both of the claim's keys. They are set with
 * {@code take}, which holds no lease and so shows in no meter.
 *
 * <p>The claim is <i>provisional</i> while its keys expire within {@link #LEASE}, and <i>final</i> if they last longer.
 * Other versions of the library apply the same test, so {@code LEASE} must not be raised. It allows for only one slow
 * round trip, so both keys are renewed concurrently.
 *
 * <p>Operations run one after another, and are never cancelled, because a renewal that came late would shorten a final
 * claim. An operation that fails may still have changed a key. Each attempt to take the claim therefore releases the
 * previous attempt's value, and uses a new one. Replies bypass the locks' configured scheduler, in whose queue a
 * provisional claim could expire.
 */
final class Claim {

    enum Status { OURS, PROVISIONAL, FINAL, FREE, UNKNOWN }

    /** One key is named after the cron's text, and the other after the claimant. */
    record Keys(String ofCron, String ofClaimant) {
    }

    static final Duration LEASE = Duration.ofSeconds(3);
    static final Duration RENEWAL_INTERVAL = Duration.ofMillis(500);
    /**
     * How long a loser waits before it reads the claim. An earlier read would find the claim still provisional, and add
     * load on Redis while the winners need it.
     */
    private static final Duration WINNERS_USUAL_TIME = Duration.ofMillis(200);

    private final TimeSource time;
    private final ReactiveRedisLocks locks;
    private final Keys keys;
    private final UUID id;
    private final String claimant;
    private final Context context;
    private final AtomicInteger attempts = new AtomicInteger();
    @GuardedBy("this")
    private Mono<?> lastOperation = Mono.empty();
    private volatile String value = "";
    /** The keys that may have {@link #value}. */
    private volatile List<String> taken = List.of();
    /** Whether this instance has made the claim final, and so must never release it. */
    private volatile boolean kept;
    private volatile @Nullable String otherClaimant;

    /** @param claimant names the application and the job, and is stored in the keys for other instances to read */
    Claim(TimeSource time, ReactiveRedisLocks locks, Keys keys, UUID id, String claimant, Context context) {
        this.time = time;
        this.locks = locks;
        this.keys = keys;
        this.id = id;
        this.claimant = claimant;
        this.context = context;
    }

    /** Who has made the claim final, if that was a job or an application with another name. */
    @Nullable String otherClaimant() {
        return otherClaimant;
    }

    Mono<Status> take() {
        return inTurn(() -> takeBoth().flatMap(won -> won ? Mono.just(Status.OURS)
                : time.delayThenLeaveTimerThread(WINNERS_USUAL_TIME).then(read())));
    }

    /** Reads the claim's status, after releasing any provisional claim of this instance. */
    Mono<Status> look() {
        return inTurn(() -> releaseTaken().then(read()));
    }

    /** Emits false if another instance has taken the claim over. */
    Mono<Boolean> renew() {
        return inTurn(() -> kept || taken.isEmpty() ? Mono.just(true) : hold(LEASE));
    }

    /**
     * Emits true if this call has made the claim final and {@code keep} has agreed. The claim is then never released.
     *
     * @param keep asked once Redis has made the claim final, and before any other operation runs
     */
    Mono<Boolean> makeFinal(Duration life, BooleanSupplier keep) {
        return inTurn(() -> kept ? Mono.just(false) : hold(life).map(held -> {
            kept = held && keep.getAsBoolean();
            return kept;
        }));
    }

    /** A failed release is ignored, because a provisional claim expires by itself. */
    Mono<Void> release() {
        return inTurn(this::releaseTaken).onErrorComplete();
    }

    /** A claim that has expired is taken again, if it is still free. */
    private Mono<Boolean> hold(Duration life) {
        Mono<Boolean> extended = Mono.defer(() ->
                allSucceed(Flux.fromIterable(taken).map(key -> locks.extend(key, value, life))));
        return (taken.contains(keys.ofClaimant) ? extended : Mono.just(false)).flatMap(held -> held ? Mono.just(true)
                : takeBoth().flatMap(won -> won ? extended : Mono.just(false)));
    }

    /** The keys are taken in turn, or two instances could get one each. A loser also saves a command that way. */
    private Mono<Boolean> takeBoth() {
        return kept ? Mono.just(false) : releaseTaken().then(Mono.defer(() -> {
            value = id + "-" + attempts.incrementAndGet() + " " + claimant;
            Supplier<Duration> untilRenewal = time.startCountdown(RENEWAL_INTERVAL);
            return takeOne(keys.ofCron, List.of(keys.ofCron))
                    .flatMap(won -> won ? takeSecond(untilRenewal.get().isNegative()) : Mono.just(false));
        })).flatMap(won -> won ? Mono.just(true) : releaseTaken().thenReturn(false));
    }

    private Mono<Boolean> takeSecond(boolean renewFirst) {
        Mono<Boolean> second = takeOne(keys.ofClaimant, List.of(keys.ofCron, keys.ofClaimant));
        return renewFirst ? allSucceed(Flux.just(locks.extend(keys.ofCron, value, LEASE), second)) : second;
    }

    private Mono<Boolean> takeOne(String key, List<String> takenAfterwards) {
        List<String> before = taken;
        taken = takenAfterwards;
        return locks.take(key, value, LEASE).doOnNext(won -> taken = won ? takenAfterwards : before);
    }

    private Mono<Void> releaseTaken() {
        return kept ? Mono.empty() : allSucceed(Flux.fromIterable(taken).map(key -> locks.release(key, value)))
                .doOnNext(answered -> taken = List.of()).then();
    }

    /** Sends the commands at the same time, and waits for all replies, even after a failure. */
    private static Mono<Boolean> allSucceed(Flux<Mono<Boolean>> commands) {
        return commands.flatMap(Mono::materialize).collectList()
                .flatMap(replies -> Flux.fromIterable(replies).<Boolean>dematerialize()
                        .reduce(true, Boolean::logicalAnd));
    }

    /** The winner usually has the same claimant name, so reading the claimant's key is usually enough. */
    private Mono<Status> read() {
        Mono<Status> byCron = statusOf(keys.ofCron)
                .delayUntil(status -> status == Status.FINAL ? readOtherClaimant() : Mono.empty());
        return statusOf(keys.ofClaimant).flatMap(status -> status == Status.FREE ? byCron : Mono.just(status));
    }

    private Mono<Status> statusOf(String key) {
        return Mono.defer(() -> locks.inspect(key))
                .map(found -> !found.isHeld() ? Status.FREE : isFinal(found) ? Status.FINAL : Status.PROVISIONAL);
    }

    private static boolean isFinal(LockInfo key) {
        return key.holders().stream()
                .anyMatch(holder -> holder.remaining().map(left -> left.compareTo(LEASE) > 0).orElse(true));
    }

    /** A claim that was stored in format 4 does not name its claimant. */
    private Mono<String> readOtherClaimant() {
        return locks.query(keys.ofCron).filter(text -> text.contains(" "))
                .map(text -> text.substring(text.indexOf(' ') + 1)).filter(name -> !name.equals(claimant))
                .doOnNext(name -> otherClaimant = name).onErrorComplete();
    }

    /**
     * Runs the operation after the previous one. The final {@code contextWrite} restores each subscriber's
     * thread-locals.
     */
    private synchronized <T> Mono<T> inTurn(Supplier<Mono<T>> operation) {
        Mono<T> next = lastOperation.onErrorComplete().then(Mono.defer(operation))
                .contextWrite(ofSubscriber -> CallingThread.markAsAwaited(context)).cache();
        lastOperation = next;
        return next.contextWrite(Function.identity());
    }
}
