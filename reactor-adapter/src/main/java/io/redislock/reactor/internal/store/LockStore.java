package io.redislock.reactor.internal.store;

import io.redislock.LockOptions;
import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.internal.protocol.TakeReply;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/**
 * The server that keeps the locks: the few commands that everything else is made of.
 *
 * <p>Every {@code Mono} sends one command when it is subscribed to, and emits one {@link Answer}. When there
 * is no answer within the timeout, or an error, it fails with a {@link StoreFailure}, which knows whether the command
 * may have run. Commands that are sent one after the other run in that order, unless one had to be sent again.
 *
 * <p>With a {@link LockKey#sharing() shared} key, a command is about the one lease of its value among several, and
 * {@link #take} adds or prolongs that lease whatever the limit.
 *
 * <p>Cancelling withdraws a command that was not written yet: it is never sent. A written one runs, and its answer is
 * dropped: a caller that needs the answer must not cancel.
 */
public interface LockStore {

    /**
     * Reports the changes that other clients make to keys after {@link #acquire}, {@link #take}, {@link #extend},
     * {@link #prolong} or {@link #query}. To be called once, before the first command.
     */
    void watch(KeyWatcher watcher);

    /**
     * Whether every change of this key would be reported, once a command has read it. Pub/Sub does not count: it
     * misses expiries, deletions and clients that do not publish.
     */
    boolean isWatched(String keyOnTheWire);

    /** Whether checks of a lease are spaced out to spare a server. If not, each reported change is checked at once. */
    default boolean pacesChecks() {
        return true;
    }

    /** Whether clients that do not queue may compete for a key, so that a long streak must pause (rule 9). */
    default boolean mayHaveOtherClients() {
        return true;
    }

    /** Whether others can change this key while a lease on it stays valid. */
    default boolean changesWhileHeld(LockKey key) {
        return key.sharing().isShared();
    }

    /** Identifies the server that has this key at present. A successor at the same address may count as the same. */
    default Object serverOf(LockKey key) {
        return this;
    }

    /** Whether a key can stay busy because a failover has undone its release. */
    default boolean hasFailovers() {
        return true;
    }

    /** How waiters for this key learn of a release, and what would improve that, for people to read. */
    default String notifications(String keyOnTheWire) {
        return isWatched(keyOnTheWire) ? "client tracking" : "polling";
    }

    /**
     * Why commands for this key fail at present, if that is known before they are sent; {@code null} when they may
     * succeed.
     *
     * @param timeout that of the caller, for whom a shorter silence is only a pause
     */
    default @Nullable StoreFailure unreachable(LockKey key, Duration timeout) {
        return null;
    }

    /** As {@link #unreachable}, but {@code null} while the outage is so young that an acquisition should wait. */
    default @Nullable StoreFailure unreachableForAcquisition(LockKey key, Duration timeout) {
        return unreachable(key, timeout);
    }

    /** From now on, no attempt waits for a connection to this key's server, unless it may have run already. */
    default void timeOutAttemptsAwaitingConnection(String keyOnTheWire) {
    }

    /**
     * How long ago this key's server last stopped holding back acquisitions: negative while it still does, and
     * {@link Long#MAX_VALUE} if it never has.
     */
    default long nanosSinceHoldBack(LockKey key) {
        return Long.MAX_VALUE;
    }

    /**
     * How long to wait before repeating an acquisition that a hold-back may have rejected, or {@code null} if its
     * failure is final.
     *
     * @param ageNanos the acquisition's age, which is read last so that a hold-back that ends meanwhile still counts
     */
    default @Nullable Duration holdBackLeft(LockKey key, Throwable failure, LongSupplier ageNanos) {
        long sinceNanos = nanosSinceHoldBack(key);
        return failure instanceof StoreFailure store && !store.isUnanswered() && sinceNanos < ageNanos.getAsLong()
                ? Duration.ofNanos(Math.max(1, -sinceNanos)) : null;
    }

    /** Where processes queue for this key at present; {@code null} when they cannot. */
    default @Nullable ProcessQueueStore queue(String keyOnTheWire) {
        return null;
    }

    /** Where commands for a shared key can be combined; {@code null} when each must be sent alone. */
    default @Nullable SharedKeyBatchStore batches() {
        return null;
    }

    InspectionStore inspection();

    /** Runs something that sends several commands for this key, which are written together where that is possible. */
    default void together(LockKey key, Runnable sending) {
        sending.run();
    }

    /**
     * Runs a task where answers for this key arrive, once the present event loop or offloaded task has finished what it
     * runs now. Returns false, and runs nothing, when that is not possible.
     *
     * @param fromAnyThread whether the present thread may be any other, whose end is not awaited
     */
    default boolean afterwards(LockKey key, boolean fromAnyThread, Runnable task) {
        return false;
    }

    /**
     * Takes the key for the token if it is absent or holds this token already.
     *
     * @param fencing for a fencing token, which is greater than every earlier one for this key; {@code null} for none
     */
    Mono<Answer<AcquireReply>> acquire(LockKey key, OwnerToken token, Duration expiry, @Nullable Fencing fencing,
            Duration timeout);

    /** Acquires a shared key for the tokens in order while they fit. A store may stop after the first. */
    default Mono<Answer<AcquireReply>> acquireEach(LockKey key, List<OwnerToken> tokens, Duration expiry,
            Duration timeout) {
        return acquire(key, tokens.get(0), expiry, null, timeout);
    }

    /** Takes the key for the value if it is absent. */
    Mono<Answer<TakeReply>> take(LockKey key, String value, Duration expiry, Duration timeout);

    /** Deletes the key if it holds the value. */
    Mono<Answer<OwnedReply>> release(LockKey key, String value, Duration timeout);

    /**
     * Deletes the key if it is an exclusive lock with a generated owner value, whichever process holds it. Does not
     * watch a free key. Unlike the other commands it is not idempotent, since a late copy deletes the next lock.
     */
    Mono<Answer<OwnedReply>> evict(LockKey key, Duration timeout);

    /** Sets the expiry if the key holds the value. */
    Mono<Answer<OwnedReply>> extend(LockKey key, String value, Duration expiry, Duration timeout);

    /**
     * As {@link #extend}, but never shortens.
     *
     * @param fencing with the token of the acquisition; {@code null} if it had none
     */
    Mono<Answer<OwnedReply>> prolong(LockKey key, String value, Duration expiry, @Nullable Fencing fencing,
            Duration timeout);

    /**
     * Waits until the replicas have what the answered command wrote or found, or fails with a {@link StoreFailure}.
     * Delays no other command. A store that has no failovers acknowledges at once.
     */
    default Mono<ReplicaWaitOutcome> replicated(LockKey key, Answer<?> answer, RequiredReplicas replicas,
            Duration timeout) {
        return Mono.just(ReplicaWaitOutcome.ACKNOWLEDGED);
    }

    /** Why this store cannot guarantee what the options ask for, as a message; {@code null} when it can. */
    default @Nullable String whyUnsupported(LockOptions options) {
        return null;
    }

    /** The value that the key holds, if there is one. Only reads. */
    Mono<Answer<Optional<String>>> query(LockKey key, Duration timeout);

    /**
     * The owner values that the key has. Unlike {@link #query}, this need not watch a free key.
     *
     * @param shared whether those of readers and permits are needed too
     * @param sought the values that the caller looks for. If a read-only server has none of them, the result is empty,
     *     because the primary may still have one.
     */
    default Mono<Set<String>> owners(LockKey key, boolean shared, Set<String> sought, Duration timeout) {
        return shared ? inspection().readLeases(key, timeout).map(stored -> stored.leases().keySet())
                : query(key, timeout).map(answer -> answer.reply().map(Set::of).orElse(Set.of()));
    }

    /**
     * Closes what the store opened, completes when that is done. Commands in flight and later ones fail. Idempotent.
     */
    Mono<Void> close();

    /** Whether the application can keep its own data under the same keys. */
    default boolean mayHoldData() {
        return true;
    }
}
