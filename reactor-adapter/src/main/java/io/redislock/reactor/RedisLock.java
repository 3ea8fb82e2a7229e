package io.redislock.reactor;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.reactor.internal.usingwhen.UsingWhenAcquisition;
import io.redislock.reactor.internal.work.WorkScope;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Function;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * A lock that was acquired: a lease on a key, held until it is released or runs out.
 *
 * <p>The handle may be used on any thread: the owner is the {@link #value()}, not a thread. All methods are safe for
 * concurrent use.
 */
public interface RedisLock {

    /**
     * Emits the lock that the subscriber's work runs under, the innermost of several. For code that is not handed the
     * lock, such as a {@code @Locked} method. Empty outside such work and once it has ended. Never fails, and
     * cancelling has no effect on the lock.
     *
     * <p>Under {@code withLocks} it is one lock for all keys: it is held while all are, and extends and releases all.
     * Its key, value and fencing token are those of the first key in sorted order; after a loss it names the lost key.
     *
     * @return the current lock; empty when there is none
     */
    static Mono<RedisLock> current() {
        return Mono.deferContextual(context -> Mono.justOrEmpty(current(context)));
    }

    /**
     * {@return what {@link #current()} emits to a subscriber with this context}
     *
     * @param context a Reactor context
     */
    static Optional<RedisLock> current(ContextView context) {
        return Optional.ofNullable(WorkScope.current(context)).map(WorkScope::protectingLock)
                .map(guard -> (RedisLock) guard.handle());
    }

    /**
     * Runs work under the lock that any acquisition emits, and releases it on completion, error or cancellation. Unlike
     * {@code Mono.usingWhen}, it is safe with any operator after {@code acquire}, and cancels the work when the lock is
     * lost.
     *
     * <pre>{@code
     * Mono<Receipt> receipt = RedisLock.usingWhen(
     *         locks.acquireOrFail("order:7", locks.defaults().noWait())
     *                 .retryWhen(Retry.backoff(5, Duration.ofMillis(100)).jitter(0.5).filter(busy())
     *                         .onRetryExhaustedThrow((retry, last) -> last.failure())),
     *         lock -> charge(order));
     * }</pre>
     *
     * <p>Prefer {@link ReactiveRedisLocks#withLock(String, LockOptions, Function) withLock} where its options suffice:
     * it keeps its place in the queue, and is woken when the lock is released.
     *
     * <p>Emits the work's value after the release. Completes empty when the work or the acquisition does. Fails with
     * the unchanged error of either, with {@link io.redislock.LockLostException} after a loss, and with
     * {@link IllegalStateException} if the emitted lock was released already, or if the acquisition keeps asking for a
     * lock that it has. Cancelling stops the acquisition or the work, and then releases. Work that has begun finishes
     * instead if any of its locks was acquired with {@link LockOptions#finishOnCancel()}.
     *
     * <p><b>It owns every lock that {@code acquire} or {@code acquireOrFail} grants within the acquisition</b>, emitted
     * or not, so {@code acquireOrFail(a).then(acquireOrFail(b))} holds both. Use {@code acquireOrFail} there: a busy
     * {@code acquire(a)} completes empty, and the work would run under {@code b} alone. Each lock is renewed according
     * to its own {@link LockOptions#aroundWork()}, and is released when the work has ended or cannot begin any more.
     * You may release one earlier. Losing any other that was granted before the work prevents or cancels the work. The
     * work is guarded as under {@code withLock}, and {@link #current()} is the emitted lock.
     *
     * <ul>
     * <li>Steps within the acquisition are not guarded, so writes belong in the work. A minimum hold applies only if
     *     the work begins.
     * <li>A second acquisition of an owned key waits like any other, and logs a warning. That happens when a retry
     *     follows a {@code timeout} that has dropped the grant, or a later step that has failed. If a new acquisition
     *     still finds the lock in its way one expiry after the first did, the call releases its locks and fails. It
     *     cannot tell that for a permit while other holders have some too, and goes on waiting. So limit the wait with
     *     {@link LockOptions#waitAtMost} instead of {@code timeout}. If anything follows the grant, retry outside this
     *     method, and only on that step's error, or failed work would be repeated too.
     * <li>Ownership travels in the Reactor context. A cached or shared publisher within the acquisition would lose its
     *     lock when its first subscriber ends, so it must use {@code withLock}.
     * <li>It does not own the locks that are acquired by the work, or inside a scoped call such as {@code withLock} or
     *     {@code singleFlight}.
     * <li>A handle that was acquired earlier, or a mock, gets only two things: its loss cancels the work, and it is
     *     released. Where a decorator's handle is not emitted, the lock behind it is released directly.
     * </ul>
     *
     * @param <T> the type of the work's value
     * @param acquisition emits the lock; subscribed to once for each subscription
     * @param work is given the emitted lock; must not block
     * @return the work's value; empty when no lock was emitted
     */
    static <T> Mono<T> usingWhen(Mono<? extends RedisLock> acquisition,
            Function<? super RedisLock, ? extends Mono<? extends T>> work) {
        return UsingWhenAcquisition.<T>createWorkOperator(acquisition, work).toMono();
    }

    /**
     * As {@link #usingWhen}, for work with any number of values. Emits them as they come, and completes or fails after
     * the release. It is empty, fails and is cancelled in the same way.
     *
     * @param <T> the type of the work's values
     * @param acquisition emits the lock; subscribed to once for each subscription
     * @param work is given the emitted lock; must not block
     * @return the work's values; empty when no lock was emitted
     */
    static <T> Flux<T> usingWhenMany(Mono<? extends RedisLock> acquisition,
            Function<? super RedisLock, ? extends Publisher<? extends T>> work) {
        return UsingWhenAcquisition.<T>createWorkOperator(acquisition, work).toFlux();
    }

    /** {@return the key as the caller gave it, without a configured prefix} */
    String key();

    /**
     * {@return the generated owner value that the key holds on the server, unique to this acquisition} Callers of this
     * process that wait for the lock get it faster when it is not asked for: they then share a lease, one after the
     * other. Once it has been asked for, before or after the release, that release is not repeated if a failover
     * loses it, because another process may have taken the key with this value since.
     */
    String value();

    /**
     * {@return the number that a destination compares to refuse a late write} It is greater than that of every earlier
     * holder of this key, under the conditions of {@link io.redislock.LockOptions#fenced()}, and never changes, not
     * even when the lease is renewed or extended. Empty without that option, except that a leader has a token whenever
     * one can be issued.
     *
     * @see FencedWrites
     */
    OptionalLong fencingToken();

    /**
     * {@return whether the lock is held at this moment, by the local clock} False once {@link #release()} was
     * subscribed to, once Redis has said that the key is gone or another owner's, and from the local deadline on, which
     * is earlier than the moment at which the server can expire the key. Costs no round trip.
     */
    boolean isAcquired();

    /**
     * {@return the state at this moment, by the local clock} {@link #isAcquired()} is true in {@link LockState#HELD}
     * and {@link LockState#SUSPECT}.
     */
    LockState state();

    /** {@return how long the lock is still held by the local clock, unless extended; zero when it is not held} */
    Duration remaining();

    /**
     * Makes the lease last at least this long from now; never shortens it, and does not end its renewal. The lock ends
     * all the same when it was held for as long as {@link io.redislock.LockOptions#autoRenew} allows.
     *
     * <p>Emits true when the server did so. Emits false when the lock is no longer held: it was released, its deadline
     * has passed (also if only before the reply came), or the key is gone or another owner's. Fails with
     * {@link io.redislock.LockUnavailableException} when Redis did not answer; the lease then lasts as long as before.
     * Cancelling does not stop the extension. Each subscription extends.
     *
     * @param expiry one millisecond or more, from now
     * @return whether the lease was extended
     */
    Mono<Boolean> extend(Duration expiry);

    /**
     * Releases the lock: deletes the key if it still holds this handle's value. If
     * {@link io.redislock.LockOptions#holdAtLeast(Duration)} or {@link io.redislock.LockOptions#holdAfter(Duration)}
     * keeps the key for longer, it sets the key's expiry to the end of that minimum hold instead.
     *
     * <pre>
     *   first subscription ---- sent --------- deleted --> true
     *   later ones         ---- the same outcome, nothing sent
     *   no answer          ---- commandTimeout --> false, and the release goes on in the background
     * </pre>
     *
     * <p>Emits true when the server confirmed the release, even if a minimum hold keeps the key. Emits false when the
     * key was gone or another owner's, or when that is not certain because the reply was lost. Also emits false when
     * Redis did not answer within {@link io.redislock.LockOptions#commandTimeout(Duration)}; the release is then
     * repeated in the background until the key would have expired anyway. Never empty, and never fails, so it fits
     * {@code usingWhen}: an error there would replace the result of finished work.
     *
     * <p>Nothing is sent before the first subscription, and cancelling does not stop it. {@link #isAcquired()} is false
     * from the subscription on.
     *
     * <p>While other {@link io.redislock.LockOptions#reentrant() reentrant} calls share the lease, it ends only this
     * handle's share, sends nothing, and emits whether the lease was still held.
     *
     * @return whether the server confirmed the release
     */
    Mono<Boolean> release();

    /**
     * Emits the reason when the lock is lost, also to later subscribers; completes empty when it is released without
     * having been lost. Cancelling has no effect on the lock.
     *
     * <p>The end of the lease is signalled at its deadline, without asking Redis. That the key was deleted or taken
     * over is signalled at once where the server reports changes, else at the next renewal.
     *
     * <p>A loss arrives on a library thread, also with {@link ReactiveRedisLocks.Builder#scheduler}: a scheduler that
     * is busy with the work would deliver them too late.
     *
     * @return the reason; empty when the lock was not lost
     */
    Mono<LockLoss> lost();

    /**
     * {@return why the lock was lost; empty if it was not} When only the release found out that the key was gone or
     * another owner's before its time, this has the reason once {@link #release()} has emitted.
     */
    Optional<LockLoss> loss();

    /**
     * {@return whether the lock was lost to {@link ReactiveRedisLocks#revoke}} Its {@link #loss()} is then
     * {@link LockLoss#MAX_HOLD_REACHED}.
     */
    boolean isRevoked();
}
