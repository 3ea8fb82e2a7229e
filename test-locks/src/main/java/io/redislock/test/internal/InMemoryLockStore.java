package io.redislock.test.internal;

import io.redislock.LockOptions;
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
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * The only connection to a {@link ModelServer} of its own, for tests in which only time and decisions matter. Its clock
 * is given, its answers can be delayed or lost. It reports the changes that a test makes, and no expiry.
 */
public final class InMemoryLockStore implements LockStore {

    private final ModelServer server;
    private final ModelSession session;
    private final Deque<Fault> faults = new ArrayDeque<>();
    private final Queue<Runnable> late = new ConcurrentLinkedQueue<>();
    private final AtomicInteger acquisitions = new AtomicInteger();
    private final AtomicInteger releases = new AtomicInteger();
    private final AtomicInteger prolongations = new AtomicInteger();
    private final AtomicInteger queries = new AtomicInteger();
    private final AtomicInteger commands = new AtomicInteger();
    private volatile Duration latency = Duration.ZERO;
    private volatile boolean closed;
    private volatile boolean unreachable;
    private final Set<String> watched = new HashSet<>();
    private @Nullable KeyWatcher watcher;
    private volatile boolean watching;
    private @Nullable String whyNoFencingTokens;

    /** What happens to a command. */
    public enum Fault {
        /** The command runs and its reply never comes. */
        REPLY_LOST,
        /** The command does not run, and no reply or end of it is ever reported. */
        NO_REPLY,
        /** The command runs, is sent again, and the second reply comes. */
        RESENT,
        /** The command is refused, without effect. */
        REFUSED,
        /** The command runs when {@link #runLate} is called, after all that was sent since. */
        LATE
    }

    public InMemoryLockStore(LeaseClock clock) {
        this.server = new ModelServer(clock::nanoTime);
        this.session = server.connect(null);
    }

    /** Sets the server's clock forward, or back. Nothing expires by it. */
    public synchronized void stepServerClock(Duration step) {
        server.stepClock(step);
    }

    /** Becomes a store that cannot mint fencing tokens. */
    public void refuseFencingTokens(String why) {
        whyNoFencingTokens = why;
    }

    /** Whether no command can succeed, and that is known before one is sent. */
    public void unreachable(boolean known) {
        unreachable = known;
    }

    @Override
    public @Nullable StoreFailure unreachable(LockKey key, Duration timeout) {
        return unreachable ? StoreFailure.withoutEffect("Redis cannot be reached", null) : null;
    }

    /** How long a reply takes from now on; the command itself runs at once. */
    public void latency(Duration latency) {
        this.latency = latency;
    }

    /** Lets the next command, and those after it, meet these faults in this order. */
    public synchronized void faults(Fault... next) {
        for (Fault fault : next) {
            faults.add(fault);
        }
    }

    /** Runs the commands that are {@link Fault#LATE}. */
    public void runLate() {
        for (Runnable next = late.poll(); next != null; next = late.poll()) {
            next.run();
        }
    }

    /** Sets a key as a foreign client would, without expiry if {@code life} is {@code null}. */
    public void put(String key, String value, @Nullable Duration life) {
        synchronized (this) {
            session.swap(key, value, life);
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

    /** How many faults no command has met yet. */
    public synchronized int faultsLeft() {
        return faults.size();
    }

    /** No further faults. */
    public synchronized void clearFaults() {
        faults.clear();
    }

    /** How many commands were sent, refused ones included. */
    public int commands() {
        return commands.get();
    }

    /** How many prolong commands have run. */
    public int prolongations() {
        return prolongations.get();
    }

    /** How many query commands have run. */
    public int queries() {
        return queries.get();
    }

    /** How many acquire commands have run. */
    public int acquisitions() {
        return acquisitions.get();
    }

    /** How many release commands have run. */
    public int releases() {
        return releases.get();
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
        return answer(timeout, () -> acquired(key, List.of(token), expiry, fencing));
    }

    @Override
    public Mono<Answer<AcquireReply>> acquireEach(LockKey key, List<OwnerToken> tokens, Duration expiry,
            Duration timeout) {
        return answer(timeout, () -> acquired(key, tokens, expiry, null));
    }

    private AcquireReply acquired(LockKey key, List<OwnerToken> tokens, Duration expiry, @Nullable Fencing fencing) {
        acquisitions.incrementAndGet();
        watched.add(key.onTheWire());
        return session.acquire(key, tokens, expiry, fencing);
    }

    @Override
    public Mono<Answer<TakeReply>> take(LockKey key, String value, Duration expiry, Duration timeout) {
        return answer(timeout, () -> session.take(key, value, expiry));
    }

    @Override
    public Mono<Answer<OwnedReply>> release(LockKey key, String value, Duration timeout) {
        return answer(timeout, () -> {
            releases.incrementAndGet();
            return session.release(key, value);
        });
    }

    @Override
    public Mono<Answer<OwnedReply>> extend(LockKey key, String value, Duration expiry, Duration timeout) {
        return answer(timeout, () -> session.extend(key, value, expiry));
    }

    @Override
    public Mono<Answer<OwnedReply>> prolong(LockKey key, String value, Duration expiry, @Nullable Fencing fencing,
            Duration timeout) {
        return answer(timeout, () -> {
            prolongations.incrementAndGet();
            watched.add(key.onTheWire());
            return session.prolong(key, value, expiry, fencing);
        });
    }

    @Override
    public @Nullable String whyUnsupported(LockOptions options) {
        return options.isFenced() && whyNoFencingTokens != null
                ? "fenced() cannot be had here: " + whyNoFencingTokens : null;
    }

    @Override
    public Mono<Answer<Optional<String>>> query(LockKey key, Duration timeout) {
        return answer(timeout, () -> {
            queries.incrementAndGet();
            watched.add(key.onTheWire());
            return value(key.onTheWire());
        });
    }

    /** Its commands are not counted, and do not use up the faults that are meant for a lock's. */
    @Override
    public InspectionStore inspection() {
        return new ModelInspectionStore() {
            @Override
            protected <T> Mono<T> send(String key, Duration timeout, Function<ModelSession, T> command) {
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

    private <T> Mono<Answer<T>> answer(Duration timeout, Supplier<T> command) {
        return Mono.defer(() -> {
            commands.incrementAndGet();
            if (closed) {
                return Mono.error(StoreFailure.withoutEffect("closed", null));
            }
            if (unreachable) {
                return Mono.error(StoreFailure.withoutEffect("unreachable", null));
            }
            T reply;
            Fault fault;
            synchronized (this) {
                fault = faults.poll();
                if (fault == Fault.NO_REPLY) {
                    return Mono.delay(timeout).then(Mono.error(() ->
                            StoreFailure.timedOut("no reply", null, true, Mono.never(), Mono.never())));
                }
                if (fault == Fault.REFUSED) {
                    return Mono.error(StoreFailure.withoutEffect("refused", null));
                }
                if (fault == Fault.LATE) {
                    return whenItRuns(command, timeout);
                }
                reply = command.get();
                if (fault == Fault.RESENT) {
                    reply = command.get();
                }
            }
            if (fault == Fault.REPLY_LOST) {
                return Mono.delay(timeout).then(Mono.error(() ->
                        StoreFailure.timedOut("no reply", null, true, Mono.empty(), Mono.empty())));
            }
            Answer<T> answer = new Answer<>(reply, fault == Fault.RESENT);
            return latency.isZero() ? NestedReplies.reply(answer) : late(answer, timeout);
        });
    }

    /** The reply after the latency; when the timeout comes first, a failure that tells the reply later. */
    private <T> Mono<Answer<T>> late(Answer<T> answer, Duration timeout) {
        if (latency.compareTo(timeout) < 0) {
            return Mono.delay(latency).thenReturn(answer);
        }
        Sinks.One<Answer<T>> late = Sinks.one();
        Mono.delay(latency).subscribe(tick -> late.tryEmitValue(answer));
        return Mono.delay(timeout).then(Mono.error(() -> StoreFailure.timedOut("no reply", null, true,
                late.asMono().then(), late.asMono())));
    }

    private <T> Mono<Answer<T>> whenItRuns(Supplier<T> command, Duration timeout) {
        Sinks.One<Answer<T>> reply = Sinks.one();
        late.add(() -> {
            T replied;
            synchronized (this) {
                replied = command.get();
            }
            reply.tryEmitValue(new Answer<>(replied, false));
        });
        return reply.asMono().timeout(timeout, Mono.error(() ->
                StoreFailure.timedOut("no reply", null, true, reply.asMono().then(), reply.asMono())));
    }
}
