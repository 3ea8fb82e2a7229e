package io.redislock.test.internal;

import io.redislock.internal.lease.LeaseClock;
import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.TakeReply;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.Fencing;
import io.redislock.reactor.internal.store.InspectionStore;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.waiting.LockTable;
import io.redislock.reactor.internal.work.EnclosingLeader;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * An {@link InMemoryRedisSession} on keys of its own, for tests in which only time and decisions matter. Its clock is
 * given. It reports the changes that a test makes, and no expiry. The library's own tests extend it with faults.
 */
public class InMemoryLockStore implements LockStore {

    protected enum Command { ACQUIRE, TAKE, RELEASE, EVICT, EXTEND, PROLONG, QUERY }

    protected final InMemoryRedisSession session;
    private final Map<String, InMemoryRedisSession.Entry> entries = new HashMap<>();
    private final Set<String> ownersOfLeaders = ConcurrentHashMap.newKeySet();
    private volatile boolean closed;
    private volatile boolean unreachable;
    private final Set<String> watched = new HashSet<>();
    private @Nullable KeyWatcher watcher;
    private volatile boolean watching;

    public InMemoryLockStore(LeaseClock clock) {
        long start = clock.nanoTime();
        this.session = new InMemoryRedisSession(entries, () -> clock.nanoTime() - start);
    }

    @Override
    public boolean hasFailovers() {
        return false;
    }

    /** Whether no command can succeed, and that is known before one is sent. */
    public void unreachable(boolean known) {
        unreachable = known;
    }

    @Override
    public @Nullable StoreFailure unreachable(LockKey key, Duration timeout) {
        return unreachable ? StoreFailure.withoutEffect("Redis cannot be reached", null).loggedIf(true) : null;
    }

    /** Sets a key as a foreign client would, without expiry if {@code life} is {@code null}. */
    public void put(String key, String value, @Nullable Duration life) {
        synchronized (this) {
            session.getAndSet(key, value, life);
        }
        push(key);
    }

    /** Deletes a key as a foreign client would. */
    public void delete(String key) {
        synchronized (this) {
            session.delete(key);
        }
        push(key);
    }

    /** Deletes all keys but the leases that {@code @Leader} methods still use, and reports nothing. */
    public void flush() {
        if (watcher instanceof LockTable engine) {
            engine.inspect(lease -> {
                if (lease.isBareAndFixed()) {
                    ownersOfLeaders.remove(lease.ownedKey().value());
                }
            }, (first, callers) -> { });
        }
        synchronized (this) {
            entries.values().removeIf(entry -> entry.shared() == null ? !ownersOfLeaders.contains(entry.value())
                    : !entry.shared().retainLeases(ownersOfLeaders));
        }
    }

    /** Begins or ends to tell the watcher what foreign clients do. Before that it does not. */
    public void watching(boolean on) {
        synchronized (this) {
            watched.clear();
            watching = on;
        }
        if (watcher != null) {
            if (on) {
                watcher.mayHaveChanged(key -> true);
            } else {
                watcher.unwatched(key -> true);
            }
        }
    }

    /** Reports a change of this key, real or not, if the key was read since the last report. */
    public void push(String key) {
        boolean told;
        synchronized (this) {
            told = watching && watched.remove(key);
        }
        if (told && watcher != null) {
            watcher.changed(key);
        }
    }

    public synchronized Optional<String> value(String key) {
        return session.get(key);
    }

    @Override
    public void watch(KeyWatcher watcher) {
        this.watcher = watcher;
    }

    @Override
    public boolean isWatched(String keyOnTheWire) {
        return watching;
    }

    @Override
    public Mono<Answer<AcquireReply>> acquire(LockKey key, OwnerToken token, Duration expiry,
            @Nullable Fencing fencing, Duration timeout) {
        return Mono.deferContextual(caller ->
                answer(Command.ACQUIRE, timeout, () -> acquired(key, List.of(token), expiry, fencing, caller)));
    }

    @Override
    public Mono<Answer<AcquireReply>> acquireEach(LockKey key, List<OwnerToken> tokens, Duration expiry,
            Duration timeout) {
        return Mono.deferContextual(caller ->
                answer(Command.ACQUIRE, timeout, () -> acquired(key, tokens, expiry, null, caller)));
    }

    private AcquireReply acquired(LockKey key, List<OwnerToken> tokens, Duration expiry, @Nullable Fencing fencing,
            ContextView caller) {
        watched.add(key.onTheWire());
        AcquireReply reply = session.acquire(key, tokens, expiry, fencing);
        if (reply.acquired() && caller.hasKey(EnclosingLeader.class)) {
            tokens.forEach(token -> ownersOfLeaders.add(token.value()));
        }
        return reply;
    }

    @Override
    public Mono<Answer<TakeReply>> take(LockKey key, String value, Duration expiry, Duration timeout) {
        return answer(Command.TAKE, timeout, () -> session.take(key, value, expiry));
    }

    @Override
    public Mono<Answer<OwnedReply>> release(LockKey key, String value, Duration timeout) {
        return answer(Command.RELEASE, timeout, () -> {
            ownersOfLeaders.remove(value);
            return session.release(key, value);
        });
    }

    @Override
    public Mono<Answer<OwnedReply>> evict(LockKey key, Duration timeout) {
        return answer(Command.EVICT, timeout, () -> session.deleteLockIfOwnerGenerated(key));
    }

    @Override
    public Mono<Answer<OwnedReply>> extend(LockKey key, String value, Duration expiry, Duration timeout) {
        return answer(Command.EXTEND, timeout, () -> {
            ownersOfLeaders.remove(value); // This is a release with a minimum hold. A holder extends by prolong().
            return session.extend(key, value, expiry);
        });
    }

    @Override
    public Mono<Answer<OwnedReply>> prolong(LockKey key, String value, Duration expiry, @Nullable Fencing fencing,
            Duration timeout) {
        return answer(Command.PROLONG, timeout, () -> {
            watched.add(key.onTheWire());
            return session.prolong(key, value, expiry, fencing);
        });
    }

    @Override
    public Mono<Answer<Optional<String>>> query(LockKey key, Duration timeout) {
        return answer(Command.QUERY, timeout, () -> {
            watched.add(key.onTheWire());
            return value(key.onTheWire());
        });
    }

    /** Its commands bypass {@link #answer}, so they do not use up the faults that are meant for a lock's. */
    @Override
    public InspectionStore inspection() {
        return new InMemoryInspectionStore() {
            @Override
            protected <T> Mono<T> send(String key, Duration timeout, Function<InMemoryRedisSession, T> command) {
                return Mono.fromSupplier(() -> {
                    synchronized (InMemoryLockStore.this) {
                        return command.apply(session);
                    }
                });
            }
        };
    }

    @Override
    public Mono<Void> close() {
        return Mono.fromRunnable(() -> closed = true);
    }

    /** Each subscription sends the command. */
    protected <T> Mono<Answer<T>> answer(Command kind, Duration timeout, Supplier<T> command) {
        return Mono.defer(() -> closed || unreachable
                ? Mono.error(StoreFailure.withoutEffect(closed ? "closed" : "unreachable", null))
                : run(timeout, command));
    }

    /** Runs a command that has reached the server, under this object's monitor. */
    protected <T> Mono<Answer<T>> run(Duration timeout, Supplier<T> command) {
        T reply;
        synchronized (this) {
            reply = command.get();
        }
        return NestedReplies.reply(new Answer<>(reply, false));
    }

    /** A key without an expiry is one that a test has made busy. */
    @Override
    public boolean mayHoldData() {
        return false;
    }
}
