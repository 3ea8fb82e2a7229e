package io.redislock.simulation;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.internal.protocol.SharedBatch;
import io.redislock.internal.protocol.TakeReply;
import io.redislock.reactor.internal.overload.Window;
import io.redislock.reactor.internal.overload.Windowed;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.BatchStore;
import io.redislock.reactor.internal.store.Fencing;
import io.redislock.reactor.internal.store.InspectionStore;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.QueueStore;
import io.redislock.reactor.internal.store.Replicated;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.store.Subscriptions;
import io.redislock.simulation.EventLoop.Lane;
import io.redislock.test.internal.ModelInspectionStore;
import io.redislock.test.internal.ModelSession;
import io.redislock.test.internal.TrackedSession;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.IntStream;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/** The engine's port on a {@link Link}, with all that the Lettuce store offers. */
final class SimulatedStore implements LockStore, Windowed, QueueStore, BatchStore {

    private final EventLoop loop;
    private final Instance instance;
    private final Link link;
    private final Window window;

    SimulatedStore(EventLoop loop, Instance instance, Link link) {
        this.loop = loop;
        this.instance = instance;
        this.link = link;
        this.window = new Window(instance.machine);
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
        return link.unreachable(timeout);
    }

    @Override
    public Window window(LockKey key) {
        return window;
    }

    @Override
    public QueueStore queue(String key) {
        boolean notified = link.isWatched() || link.subscriptions().filter(Subscriptions::hasRoom).isPresent();
        return instance.queues && notified ? this : null;
    }

    @Override
    public BatchStore batches() {
        return this;
    }

    @Override
    public boolean afterwards(LockKey key, boolean fromAnyThread, Runnable task) {
        if (!fromAnyThread && loop.running().lane != Lane.NETWORK) {
            return false;
        }
        instance.machine.after(0, Lane.NETWORK, task);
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
                .flatMap(answer -> answer.reply().acquired() ? Mono.just(answer) : foundBusy(key, answer));
    }

    @Override
    public Mono<Answer<SharedBatch.Reply>> run(LockKey key, SharedBatch batch, Duration timeout) {
        return send("batch", key, batch.changesOnTheWire() + batch.tokens(), timeout, redis -> {
            SharedBatch.Reply reply = redis.run(key, batch);
            if (IntStream.range(0, reply.changed().size()).anyMatch(at -> reply.changed().get(at) == OwnedReply.DONE
                    && batch.changes().get(at).operation() != SharedBatch.Operation.PROLONG)) {
                link.publish(key.onTheWire());
            }
            return reply;
        }).doOnNext(answer -> released(key, batch, answer.reply()))
                .flatMap(answer -> answer.reply().isBusy() ? foundBusy(key, answer) : Mono.just(answer));
    }

    private <T> Mono<T> foundBusy(LockKey key, T answer) {
        return Mono.just(answer)
                .doFinally(delivered -> link.subscriptions().ifPresent(its -> its.foundBusy(key.onTheWire())));
    }

    @Override
    public Mono<Answer<TakeReply>> take(LockKey key, String value, Duration expiry, Duration timeout) {
        return send("take", key, value, timeout, redis -> redis.take(key, value, expiry));
    }

    @Override
    public Mono<Answer<OwnedReply>> release(LockKey key, String value, Duration timeout) {
        return send("release", key, value, timeout, redis -> published(key, redis.release(key, value)))
                .doOnNext(answer -> released(key, value, Duration.ZERO, answer.reply()));
    }

    @Override
    public Mono<Answer<OwnedReply>> evict(LockKey key, Duration timeout) {
        return send("evict", key, "", timeout, redis -> published(key, redis.evict(key)));
    }

    @Override
    public Mono<Answer<OwnedReply>> extend(LockKey key, String value, Duration expiry, Duration timeout) {
        return send("extend", key, value, timeout, redis -> published(key, redis.extend(key, value, expiry)))
                .doOnNext(answer -> released(key, value, expiry, answer.reply()));
    }

    @Override
    public Mono<Answer<OwnedReply>> prolong(LockKey key, String value, Duration expiry, Fencing fencing,
            Duration timeout) {
        return send("prolong", key, value, timeout, redis -> redis.prolong(key, value, expiry, fencing));
    }

    @Override
    public Mono<Replicated> replicated(LockKey key, Answer<?> answer, RequiredReplicas replicas, Duration timeout) {
        return link.replicated(answer, timeout);
    }

    @Override
    public Mono<Answer<Optional<String>>> query(LockKey key, Duration timeout) {
        return link.send("get", key.onTheWire(), timeout, redis -> redis.get(key.onTheWire()));
    }

    @Override
    public InspectionStore inspection() {
        return new ModelInspectionStore() {
            @Override
            protected <T> Mono<T> send(String key, Duration timeout, Function<ModelSession, T> command) {
                return link.send("note", key, timeout, command::apply).map(Answer::reply);
            }
        };
    }

    @Override
    public Mono<Void> close() {
        return Mono.fromRunnable(link::close);
    }

    @Override
    public QueueStore in(ContextView context) {
        return this;
    }

    @Override
    public Mono<Answer<Optional<String>>> swap(String key, String value) {
        return link.send("swap " + value, key, LIFE, redis -> redis.swap(key, value, LIFE));
    }

    @Override
    public Mono<Answer<Optional<String>>> read(String key) {
        return link.send("get", key, LIFE, redis -> redis.get(key))
                .doOnNext(answer -> link.subscriptions().ifPresent(its -> its.nodeRead(key, answer.reply())));
    }

    @Override
    public Mono<?> announce(String key, String value) {
        return link.send("swap " + value, key, LIFE, redis -> {
            link.publish(key);
            return redis.swap(key, value, LIFE);
        });
    }

    @Override
    public Mono<Boolean> keep(String key) {
        return link.send("keep", key, LIFE, redis -> redis.expire(key, LIFE)).map(Answer::reply);
    }

    @Override
    public Mono<?> replace(String key, String expected, String value) {
        return link.send("replace " + expected, key, LIFE, redis -> {
            Optional<String> held = redis.get(key);
            if (held.isEmpty() || held.get().equals(expected)) {
                redis.swap(key, value == null ? "" : value, LIFE);
                if (held.isEmpty() || value == null) {
                    redis.delete(key);
                }
            }
            return held;
        });
    }

    private void released(LockKey key, SharedBatch batch, SharedBatch.Reply reply) {
        for (int at = 0; at < batch.changes().size(); at++) {
            SharedBatch.Change change = batch.changes().get(at);
            if (change.operation() != SharedBatch.Operation.PROLONG) {
                released(key, change.owner(), change.expiry(), reply.changed().get(at));
            }
        }
    }

    private void released(LockKey key, String owner, Duration after, OwnedReply reply) {
        if (reply == OwnedReply.DONE) {
            link.released(key, owner, after);
        }
    }

    private OwnedReply published(LockKey key, OwnedReply reply) {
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
