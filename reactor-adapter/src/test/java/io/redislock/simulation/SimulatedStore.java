package io.redislock.simulation;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.internal.protocol.SharedKeyBatch;
import io.redislock.internal.protocol.TakeReply;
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
import io.redislock.simulation.SimulationLoop.ThreadRole;
import io.redislock.test.internal.InMemoryInspectionStore;
import io.redislock.test.internal.InMemoryRedisSession;
import io.redislock.test.internal.TrackedSession;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.IntStream;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/** The engine's port on a {@link SimulatedLink}, with all that the Lettuce store offers. */
final class SimulatedStore implements LockStore, InFlightLimiterProvider, ProcessQueueStore, SharedKeyBatchStore {

    private final SimulationLoop loop;
    private final SimulatedInstance instance;
    private final SimulatedLink link;
    private final InFlightLimiter limiter;

    SimulatedStore(SimulationLoop loop, SimulatedInstance instance, SimulatedLink link) {
        this.loop = loop;
        this.instance = instance;
        this.link = link;
        this.limiter = new InFlightLimiter(instance.machine);
    }

    @Override
    public void watch(KeyWatcher watcher) {
        link.watch(watcher);
    }

    @Override
    public boolean isWatched(String key) {
        return link.isWatched();
    }

    @Override
    public StoreFailure unreachable(LockKey key, Duration timeout) {
        return link.unreachableFailure(timeout);
    }

    @Override
    public InFlightLimiter inFlightLimiter(LockKey key) {
        return limiter;
    }

    @Override
    public ProcessQueueStore queue(String key) {
        boolean notified = link.isWatched() || link.subscriptions().filter(KeyChangeSubscriptions::hasCapacity)
                .isPresent();
        return instance.joinsQueue && notified ? this : null;
    }

    @Override
    public SharedKeyBatchStore batches() {
        return this;
    }

    @Override
    public boolean afterwards(LockKey key, boolean fromAnyThread, Runnable task) {
        if (!fromAnyThread && loop.runningTask().threadRole != ThreadRole.NETWORK) {
            return false;
        }
        instance.machine.scheduleAfter(0, ThreadRole.NETWORK, task);
        return true;
    }

    @Override
    public Mono<Answer<AcquireReply>> acquire(LockKey key, OwnerToken token, Duration expiry, Fencing fencing,
            Duration timeout) {
        return acquire(key, List.of(token), expiry, fencing, timeout);
    }

    @Override
    public Mono<Answer<AcquireReply>> acquireEach(LockKey key, List<OwnerToken> tokens, Duration expiry,
            Duration timeout) {
        return acquire(key, tokens, expiry, null, timeout);
    }

    private Mono<Answer<AcquireReply>> acquire(LockKey key, List<OwnerToken> tokens, Duration expiry, Fencing fencing,
            Duration timeout) {
        return send("acquire", key, tokens.get(0).value(), timeout, on -> on.acquire(key, tokens, expiry, fencing))
                .flatMap(answer -> answer.reply().acquired() ? Mono.just(answer)
                        : subscribeAfterBusyReply(key, answer));
    }

    @Override
    public Mono<Answer<SharedKeyBatch.Reply>> runBatch(LockKey key, SharedKeyBatch batch, Duration timeout) {
        return send("batch", key, batch.encodeReleasesAndExtensions() + batch.tokens(), timeout, redis -> {
            SharedKeyBatch.Reply reply = redis.run(key, batch);
            if (IntStream.range(0, reply.changeReplies().size())
                    .anyMatch(at -> reply.changeReplies().get(at) == OwnedReply.DONE
                    && batch.changes().get(at).operation() != SharedKeyBatch.ReleaseOrExtensionKind.PROLONG)) {
                link.publish(key.onTheWire());
            }
            return reply;
        }).doOnNext(answer -> reportReleases(key, batch, answer.reply()))
                .flatMap(answer -> answer.reply().isBusy() ? subscribeAfterBusyReply(key, answer) : Mono.just(answer));
    }

    private <T> Mono<T> subscribeAfterBusyReply(LockKey key, T answer) {
        return Mono.just(answer)
                .doFinally(delivered ->
                        link.subscriptions()
                                .ifPresent(subscriptions -> subscriptions.subscribeIfAwaited(key.onTheWire())));
    }

    @Override
    public Mono<Answer<TakeReply>> take(LockKey key, String value, Duration expiry, Duration timeout) {
        return send("take", key, value, timeout, redis -> redis.take(key, value, expiry));
    }

    @Override
    public Mono<Answer<OwnedReply>> release(LockKey key, String value, Duration timeout) {
        return send("release", key, value, timeout, redis -> publishIfDone(key, redis.release(key, value)))
                .doOnNext(answer -> reportReleases(key, value, Duration.ZERO, answer.reply()));
    }

    @Override
    public Mono<Answer<OwnedReply>> evict(LockKey key, Duration timeout) {
        return send("evict", key, "", timeout, redis -> publishIfDone(key, redis.deleteLockIfOwnerGenerated(key)));
    }

    @Override
    public Mono<Answer<OwnedReply>> extend(LockKey key, String value, Duration expiry, Duration timeout) {
        return send("extend", key, value, timeout, redis -> publishIfDone(key, redis.extend(key, value, expiry)))
                .doOnNext(answer -> reportReleases(key, value, expiry, answer.reply()));
    }

    @Override
    public Mono<Answer<OwnedReply>> prolong(LockKey key, String value, Duration expiry, Fencing fencing,
            Duration timeout) {
        return send("prolong", key, value, timeout, redis -> redis.prolong(key, value, expiry, fencing));
    }

    @Override
    public Mono<ReplicaWaitOutcome> replicated(LockKey key, Answer<?> answer, RequiredReplicas replicas,
            Duration timeout) {
        return link.awaitReplicas(answer, timeout);
    }

    @Override
    public Mono<Answer<Optional<String>>> query(LockKey key, Duration timeout) {
        return link.send("get", key.onTheWire(), timeout, redis -> redis.get(key.onTheWire()));
    }

    @Override
    public InspectionStore inspection() {
        return new InMemoryInspectionStore() {
            @Override
            protected <T> Mono<T> send(String key, Duration timeout, Function<InMemoryRedisSession, T> command) {
                return link.send("note", key, timeout, command::apply).map(Answer::reply);
            }
        };
    }

    @Override
    public Mono<Void> close() {
        return Mono.fromRunnable(link::close);
    }

    @Override
    public ProcessQueueStore withContext(ContextView context) {
        return this;
    }

    @Override
    public Mono<Answer<Optional<String>>> getAndSet(String key, String value) {
        return link.send("swap " + value, key, KEY_LIFETIME, redis -> redis.getAndSet(key, value, KEY_LIFETIME));
    }

    @Override
    public Mono<Answer<Optional<String>>> readAndWatchNode(String key) {
        return link.send("get", key, KEY_LIFETIME, redis -> redis.get(key))
                .doOnNext(answer -> link.subscriptions()
                        .ifPresent(subscriptions ->
                                subscriptions.onQueueNodeRead(key, answer.reply())));
    }

    @Override
    public Mono<?> setAndNotify(String key, String value) {
        return link.send("swap " + value, key, KEY_LIFETIME, redis -> {
            link.publish(key);
            return redis.getAndSet(key, value, KEY_LIFETIME);
        });
    }

    @Override
    public Mono<Boolean> renewIfExists(String key) {
        return link.send("keep", key, KEY_LIFETIME, redis -> redis.expire(key, KEY_LIFETIME)).map(Answer::reply);
    }

    @Override
    public Mono<?> compareAndSet(String key, String expected, String value) {
        return link.send("replace " + expected, key, KEY_LIFETIME, redis -> {
            Optional<String> held = redis.get(key);
            if (held.isEmpty() || held.get().equals(expected)) {
                redis.getAndSet(key, value == null ? "" : value, KEY_LIFETIME);
                if (held.isEmpty() || value == null) {
                    redis.delete(key);
                }
            }
            return held;
        });
    }

    private void reportReleases(LockKey key, SharedKeyBatch batch, SharedKeyBatch.Reply reply) {
        for (int at = 0; at < batch.changes().size(); at++) {
            SharedKeyBatch.ReleaseOrExtension change = batch.changes().get(at);
            if (change.operation() != SharedKeyBatch.ReleaseOrExtensionKind.PROLONG) {
                reportReleases(key, change.owner(), change.expiry(), reply.changeReplies().get(at));
            }
        }
    }

    private void reportReleases(LockKey key, String owner, Duration after, OwnedReply reply) {
        if (reply == OwnedReply.DONE) {
            link.onReleased(key, owner, after);
        }
    }

    private OwnedReply publishIfDone(LockKey key, OwnedReply reply) {
        if (reply == OwnedReply.DONE) {
            link.publish(key.onTheWire());
        }
        return reply;
    }

    private <T> Mono<Answer<T>> send(String name, LockKey key, String owner, Duration timeout,
            Function<TrackedSession, T> script) {
        String shown = name + (key.sharing().isShared() ? " shared " : " ") + owner;
        return link.send(shown, key.onTheWire(), timeout, script);
    }
}
