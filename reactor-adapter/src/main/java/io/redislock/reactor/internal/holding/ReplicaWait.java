package io.redislock.reactor.internal.holding;

import io.redislock.LockListener;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.reactor.internal.callbacks.CallbackThreadChooser;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.Fencing;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.OwnedKey;
import io.redislock.reactor.internal.store.ReplicaWaitOutcome;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.Durations;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/**
 * Waits until the required replicas have acknowledged an acquisition or extension that the primary has just confirmed.
 * If the options require all connected replicas and none is connected, the wait succeeds and the listeners are told.
 */
public record ReplicaWait(LockStore store, TimeSource time, CallbackThreadChooser signals, LockListener listener,
        OwnedKey ownedKey, Supplier<Duration> timeLeft) {

    private static final Duration MIN_EXPIRY = Duration.ofMillis(1);
    private static final String CONNECTION_LOST_MESSAGE =
            "the connection to the primary was lost while waiting for replicas";

    ReplicaWait(LockStore store, TimeSource time, CallbackThreadChooser signals, LockListener listener,
            OwnedKey ownedKey, Duration timeout) {
        this(store, time, signals, listener, ownedKey, time.startCountdown(timeout));
    }

    /**
     * Emits {@code DONE} once the replicas have the write. Fails if they do not acknowledge it in time, or if the
     * connection to the primary is lost.
     */
    public Mono<OwnedReply> awaitOrFailOnReconnect(Answer<?> answer) {
        return awaitReplicas(answer, () -> Mono.error(StoreFailure.outcomeUnknown(CONNECTION_LOST_MESSAGE, null)));
    }

    /**
     * Emits {@code DONE} once the replicas have the write. A reconnect may lead to a new primary that has missed it, so
     * this method then prolongs the key to what is left of {@code expiry}, and waits for that write instead. Emits
     * {@code ABSENT} if the new primary lacks the key, and {@code OTHER} if it has another owner there.
     */
    public Mono<OwnedReply> awaitAcrossReconnects(Answer<?> answer, Duration expiry, @Nullable Fencing fencing) {
        Supplier<Duration> expiryLeft = time.startCountdown(expiry);
        return awaitReplicas(answer, () -> prolongKeyAfterReconnect(expiryLeft.get(), fencing)
                .flatMap(again -> again.reply() == OwnedReply.DONE
                        ? awaitAcrossReconnects(again, expiryLeft.get(), fencing) : Mono.just(again.reply())));
    }

    private Mono<OwnedReply> awaitReplicas(Answer<?> answer, Supplier<Mono<OwnedReply>> ifInterrupted) {
        return store.replicated(ownedKey.key(), answer, RequiredReplicas.of(ownedKey.options()), timeLeft.get())
                .flatMap(outcome -> {
                    if (outcome == ReplicaWaitOutcome.NO_REPLICA) {
                        signals.runOffTimerThread(
                                () -> listener.unreplicated(ownedKey.options().name(), ownedKey.key().name()));
                    }
                    return outcome == ReplicaWaitOutcome.INTERRUPTED ? ifInterrupted.get() : Mono.just(OwnedReply.DONE);
                });
    }

    private Mono<Answer<OwnedReply>> prolongKeyAfterReconnect(Duration expiry, @Nullable Fencing fencing) {
        Duration timeout = timeLeft.get();
        if (timeout.toMillis() <= 0) {
            return Mono.error(StoreFailure.outcomeUnknown(CONNECTION_LOST_MESSAGE, null));
        }
        Duration positive = Durations.max(expiry, MIN_EXPIRY);
        return store.prolong(ownedKey.key(), ownedKey.value(), positive, fencing, timeout)
                // The acquisition or extension has already run, so its caller must not get an error that says that the
                // command had no effect.
                .onErrorMap(StoreFailure.class, failure ->
                        StoreFailure.outcomeUnknown(CONNECTION_LOST_MESSAGE + ": " + failure.getMessage(),
                                failure.getCause())
                                .loggedIf(failure.isLogged()));
    }
}
