package io.redislock.reactor.internal.lettuce;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.LockScript;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.internal.protocol.TakeReply;
import io.redislock.reactor.internal.lettuce.command.ReplyType;
import io.redislock.reactor.internal.lettuce.command.StoreCommand.Purpose;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.PrimaryConnection;
import io.redislock.reactor.internal.lettuce.connection.StoreCall;
import io.redislock.reactor.internal.lettuce.pubsub.PubSubFallbackWaiterNotifier;
import io.redislock.reactor.internal.lettuce.replicas.ReplicaAcknowledgmentAwaiter;
import io.redislock.reactor.internal.overload.InFlightLimiter;
import io.redislock.reactor.internal.overload.InFlightLimiterProvider;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.Fencing;
import io.redislock.reactor.internal.store.InspectionStore;
import io.redislock.reactor.internal.store.KeyChangeSubscriptions;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.ProcessQueueStore;
import io.redislock.reactor.internal.store.ReplicaWaitOutcome;
import io.redislock.reactor.internal.store.SharedKeyBatchStore;
import io.redislock.reactor.internal.store.StoreFailure;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/** Redis: commands for a key that are sent in order run in order. */
public final class LettuceLockStore implements LockStore, InFlightLimiterProvider {

    private final Connections connections;
    private final PubSubNotifyingCommandRunner notifications;
    private final ReadLockAndPermitCommands shared;
    private final ReplicaAcknowledgmentAwaiter replication;

    /** @param connections used by this store alone, and closed by it */
    public LettuceLockStore(Connections connections) {
        this.connections = connections;
        this.notifications = new PubSubNotifyingCommandRunner(connections);
        this.shared = new ReadLockAndPermitCommands(connections, notifications);
        this.replication = new ReplicaAcknowledgmentAwaiter(connections);
    }

    @Override
    public void watch(KeyWatcher watcher) {
        connections.watch(watcher);
    }

    @Override
    public boolean isWatched(String keyOnTheWire) {
        return connections.to(keyOnTheWire).isWatched();
    }

    @Override
    public String notifications(String keyOnTheWire) {
        PubSubFallbackWaiterNotifier pubSub = connections.to(keyOnTheWire).pubSub();
        return pubSub == null ? LockStore.super.notifications(keyOnTheWire) : pubSub.describePubSubOrPolling();
    }

    @Override
    public @Nullable StoreFailure unreachable(LockKey key, Duration timeout) {
        return connections.to(key.onTheWire()).unreachable(timeout);
    }

    @Override
    public @Nullable StoreFailure unreachableForAcquisition(LockKey key, Duration timeout) {
        PrimaryConnection server = connections.to(key.onTheWire());
        StoreFailure unreachable = server.unreachable(timeout);
        return unreachable == null || server.isOutageYoung(timeout) ? null : unreachable;
    }

    @Override
    public void timeOutAttemptsAwaitingConnection(String keyOnTheWire) {
        connections.to(keyOnTheWire).attemptsInOutage().timeOutFromNowOn();
    }

    @Override
    public long nanosSinceHoldBack(LockKey key) {
        return connections.to(key.onTheWire()).holdBack().nanosSinceEnd();
    }

    @Override
    public @Nullable ProcessQueueStore queue(String keyOnTheWire) {
        PrimaryConnection server = connections.to(keyOnTheWire);
        boolean tracked = server.isWatched();
        // An importing node publishes where nothing is subscribed, so a queue would pass each turn on a second late.
        boolean notified = tracked
                || notifications.subscriptionsFor(keyOnTheWire).filter(KeyChangeSubscriptions::hasCapacity)
                .isPresent()
                && !connections.isMigrating(keyOnTheWire);
        return notified && server.isConnected()
                ? new LettuceQueueStore(connections, keyOnTheWire, tracked ? null : notifications, Context.empty())
                : null;
    }

    @Override
    public SharedKeyBatchStore batches() {
        return shared;
    }

    @Override
    public Object serverOf(LockKey key) {
        return connections.to(key.onTheWire());
    }

    @Override
    public InFlightLimiter inFlightLimiter(LockKey key) {
        return connections.to(key.onTheWire()).window();
    }

    @Override
    public Mono<Answer<AcquireReply>> acquire(LockKey key, OwnerToken token, Duration expiry,
            @Nullable Fencing fencing, Duration timeout) {
        PrimaryConnection server = connections.to(key.onTheWire());
        return watching(server, key, acquire(server, key, token, expiry, fencing, timeout));
    }

    private Mono<Answer<AcquireReply>> watching(PrimaryConnection server, LockKey key,
            Mono<Answer<AcquireReply>> acquisition) {
        return server.isWatched() ? acquisition
                : notifications.subscribeIfBusy(key.onTheWire(), acquisition, reply -> !reply.acquired());
    }

    private Mono<Answer<AcquireReply>> acquire(PrimaryConnection server, LockKey key, OwnerToken token, Duration expiry,
            @Nullable Fencing fencing, Duration timeout) {
        if (key.sharing().isShared()) {
            return shared.acquire(key, token.value(), expiry, fencing, timeout);
        }
        if (fencing != null) {
            return fenced(LockScript.ACQUIRE_FENCED, AcquireReply::parse, timeout, key, token.value(), millis(expiry),
                    millis(fencing.retention()));
        }
        return server.session().acquireLock(connections, key.onTheWire(), token.value(), millis(expiry), timeout);
    }

    @Override
    public Mono<Answer<AcquireReply>> acquireEach(LockKey key, List<OwnerToken> tokens, Duration expiry,
            Duration timeout) {
        String owners = tokens.stream().map(OwnerToken::value).collect(Collectors.joining());
        return watching(connections.to(key.onTheWire()), key, shared.acquire(key, owners, expiry, null, timeout));
    }

    @Override
    public Mono<Answer<TakeReply>> take(LockKey key, String value, Duration expiry, Duration timeout) {
        if (key.sharing().isShared()) {
            return shared.runLeaseScript("take", TakeReply::parse, key, value, expiry, timeout);
        }
        return script(LockScript.TAKE, TakeReply::parse, timeout, key, value, millis(expiry));
    }

    @Override
    public Mono<Answer<OwnedReply>> release(LockKey key, String value, Duration timeout) {
        if (key.sharing().isShared()) {
            return shared.runLeaseScriptAndPublish("release", key, value, Duration.ZERO, timeout);
        }
        PrimaryConnection server = connections.to(key.onTheWire());
        Mono<Answer<OwnedReply>> release = server.session().releaseLock(connections, key.onTheWire(), value, timeout);
        return server.isWatched() ? release
                : notifications.runPublishingScript(LockScript.RELEASE.source(), key.onTheWire(),
                new String[] {value}, timeout, release);
    }

    /**
     * Sends the source each time. After a NOSCRIPT, the script would run behind the commands that were sent since, and
     * delete a lock that they had acquired. If that reply came late, it would not run at all.
     */
    @Override
    public Mono<Answer<OwnedReply>> evict(LockKey key, Duration timeout) {
        Function<StoreRequest<Long>, Mono<Answer<OwnedReply>>> call =
                request -> new StoreCall<>(connections, request.withSource(), OwnedReply::parse, timeout);
        return notifications.runPublishingScript(LockScript.EVICT.source(), key.onTheWire(), new String[0],
                ReplyType.INTEGER, call, call.apply(StoreRequest.script(LockScript.EVICT, key.onTheWire())));
    }

    @Override
    public Mono<Answer<OwnedReply>> extend(LockKey key, String value, Duration expiry, Duration timeout) {
        if (key.sharing().isShared()) {
            return shared.runLeaseScriptAndPublish("extend", key, value, expiry, timeout);
        }
        String[] values = {value, millis(expiry)}; // which may be shorter than the one that waiters have seen
        return notifications.runPublishingScript(LockScript.EXTEND.source(), key.onTheWire(), values, timeout,
                script(LockScript.EXTEND, OwnedReply::parse, timeout, key, values));
    }

    @Override
    public Mono<Answer<OwnedReply>> prolong(LockKey key, String value, Duration expiry, @Nullable Fencing fencing,
            Duration timeout) {
        if (key.sharing().isShared()) {
            return shared.runLeaseScript("prolong", OwnedReply::parse, key, value, expiry, timeout);
        }
        return fencing == null
                ? script(LockScript.PROLONG, OwnedReply::parse, timeout, key, value, millis(expiry))
                : fenced(LockScript.PROLONG_FENCED, OwnedReply::parse, timeout, key, value, millis(expiry),
                        millis(fencing.retention()), Long.toString(fencing.token()));
    }

    @Override
    public Mono<ReplicaWaitOutcome> replicated(LockKey key, Answer<?> answer, RequiredReplicas replicas,
            Duration timeout) {
        return replication.awaitReplicas(key.onTheWire(), answer, replicas, timeout);
    }

    @Override
    public Mono<Answer<Optional<String>>> query(LockKey key, Duration timeout) {
        return new StoreCall<>(connections, StoreRequest.get(key.onTheWire()), value -> value, timeout);
    }

    @Override
    public Mono<Set<String>> owners(LockKey key, boolean shared, Set<String> sought, Duration timeout) {
        return new LettuceInspectionStore(connections).readCurrentLockHolders(key, sought, timeout);
    }

    @Override
    public void together(LockKey key, Runnable sending) {
        connections.to(key.onTheWire()).outbox().together(sending);
    }

    @Override
    public boolean afterwards(LockKey key, boolean fromAnyThread, Runnable task) {
        return connections.to(key.onTheWire()).outbox().tryRunOnEventLoop(fromAnyThread, task);
    }

    @Override
    public InspectionStore inspection() {
        return new LettuceInspectionStore(connections);
    }

    @Override
    public Mono<Void> close() {
        return Mono.whenDelayError(replication.close(), connections.close());
    }

    private <T> Mono<Answer<T>> script(LockScript script, Function<Long, T> parser, Duration timeout, LockKey key,
            String... values) {
        return new StoreCall<>(connections, StoreRequest.script(script, key.onTheWire(), values), parser, timeout)
                .as(script == LockScript.TAKE ? Purpose.TAKE : Purpose.OTHER);
    }

    private <T> Mono<Answer<T>> fenced(LockScript script, Function<Long, T> parser, Duration timeout, LockKey key,
            String... values) {
        return new StoreCall<>(connections,
                StoreRequest.script(script, key.onTheWire(), List.of(key.companion()), values), parser, timeout)
                .as(script == LockScript.ACQUIRE_FENCED ? Purpose.ACQUISITION : Purpose.OTHER);
    }

    private static String millis(Duration expiry) {
        return Long.toString(expiry.toMillis());
    }
}
