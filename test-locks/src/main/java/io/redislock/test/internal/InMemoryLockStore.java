package io.redislock.test.internal;

import io.redislock.internal.lease.LeaseClock;
import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.Sharing;
import io.redislock.internal.protocol.TakeReply;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.Fencing;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.StoreFailure;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * A store in memory, with the semantics of the scripts, for tests in which only time and decisions matter. Its clock is
 * given, its answers can be delayed or lost.
 */
public final class InMemoryLockStore implements LockStore {

    /** When a key without expiry expires. */
    private static final long NEVER = Long.MAX_VALUE;

    /** @param expiresAtNanos by {@link #now()} */
    private record Entry(String value, long expiresAtNanos, @Nullable InMemorySharedKey shared) {

        Entry(String value, long expiresAtNanos) {
            this(value, expiresAtNanos, null);
        }

        Entry(InMemorySharedKey shared) {
            this(shared.sharing().header(), shared.endNanos(), shared);
        }
    }

    private final LeaseClock clock;
    private final Map<String, Entry> entries = new HashMap<>();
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
    private long serverMicros = 1_700_000_000_000_000L;
    private final long startNanos;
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
        this.clock = clock;
        this.startNanos = clock.nanoTime();
    }

    /** Sets the server's clock forward, or back. Nothing expires by it. */
    public synchronized void stepServerClock(Duration step) {
        serverMicros += step.toNanos() / 1_000;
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
            entries.put(key, new Entry(value, life == null ? NEVER : now() + life.toNanos()));
        }
        push(key);
    }

    /** Deletes a key as a foreign client would. */
    public void delete(String key) {
        synchronized (this) {
            entries.remove(key);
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
        return Optional.ofNullable(live(key)).map(Entry::value);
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
        InMemorySharedKey shared = shared(key);
        if (shared != null) {
            AcquireReply reply = shared.admit(tokens, key.sharing().limit(), expiry);
            entries.put(key.onTheWire(), new Entry(shared));
            return fencing == null || !reply.acquired() ? reply : AcquireReply.fenced(mint(key, false, fencing));
        }
        Entry held = live(key.onTheWire());
        if (held != null && held.shared != null && held.shared.isFreeForWriter() && !key.sharing().isShared()) {
            held = null;
        }
        if (held != null && !held.value.equals(tokens.get(0).value())) {
            return busy(key, held);
        }
        set(key, tokens.get(0).value(), expiry, held);
        return fencing == null ? AcquireReply.ACQUIRED : AcquireReply.fenced(mint(key, held != null, fencing));
    }

    private AcquireReply busy(LockKey key, Entry held) {
        if (held.expiresAtNanos == NEVER) {
            return AcquireReply.busy(null);
        }
        if (!key.sharing().isCompatibleWith(held.shared == null ? Sharing.NONE : held.shared.sharing())) {
            return AcquireReply.OTHER_KIND;
        }
        return held.shared == null ? AcquireReply.busy(Duration.ofNanos(held.expiresAtNanos - now()))
                : AcquireReply.HELD_BY_READERS;
    }

    /** The leases that a command for a shared key is about; {@code null} unless the key is free or of its kind. */
    private @Nullable InMemorySharedKey shared(LockKey key) {
        if (!key.sharing().isShared()) {
            return null;
        }
        Entry held = live(key.onTheWire());
        if (held == null) {
            return new InMemorySharedKey(key.sharing(), this::now);
        }
        return held.value.equals(key.sharing().header()) ? held.shared : null;
    }

    private long mint(LockKey key, boolean heldBefore, Fencing fencing) {
        Entry last = live(key.companion());
        long minted = last == null ? 0 : Long.parseLong(last.value);
        if (!heldBefore || last == null) {
            minted = Math.max(minted + 1, serverMicros + now() / 1_000);
        }
        keep(key, minted, fencing.retention());
        return minted;
    }

    @Override
    public Mono<Answer<TakeReply>> take(LockKey key, String value, Duration expiry, Duration timeout) {
        return answer(timeout, () -> {
            Entry held = live(key.onTheWire());
            if (held != null && shared(key) == null) {
                return held.value.equals(value) ? TakeReply.BUSY_WITH_EQUAL_VALUE : TakeReply.BUSY;
            }
            set(key, value, expiry, held);
            return TakeReply.TAKEN;
        });
    }

    @Override
    public Mono<Answer<OwnedReply>> release(LockKey key, String value, Duration timeout) {
        return answer(timeout, () -> {
            releases.incrementAndGet();
            OwnedReply reply = ownership(key, value);
            if (reply == OwnedReply.DONE && key.sharing().isShared()) {
                set(key, value, Duration.ZERO, null);
            } else if (reply == OwnedReply.DONE) {
                entries.remove(key.onTheWire());
            }
            return reply;
        });
    }

    @Override
    public Mono<Answer<OwnedReply>> extend(LockKey key, String value, Duration expiry, Duration timeout) {
        return answer(timeout, () -> {
            OwnedReply reply = ownership(key, value);
            if (reply == OwnedReply.DONE) {
                set(key, value, expiry, null);
            }
            return reply;
        });
    }

    @Override
    public Mono<Answer<OwnedReply>> prolong(LockKey key, String value, Duration expiry, @Nullable Fencing fencing,
            Duration timeout) {
        return answer(timeout, () -> {
            prolongations.incrementAndGet();
            watched.add(key.onTheWire());
            OwnedReply reply = ownership(key, value);
            if (reply == OwnedReply.DONE) {
                if (fencing != null) {
                    Entry last = live(key.companion());
                    keep(key, last == null ? fencing.token() : Math.max(fencing.token(), Long.parseLong(last.value)),
                            fencing.retention());
                }
                set(key, value, expiry, live(key.onTheWire()));
            }
            return reply;
        });
    }

    private void keep(LockKey key, long fencingToken, Duration retention) {
        entries.put(key.companion(), new Entry(Long.toString(fencingToken), now() + retention.toNanos()));
    }

    @Override
    public Optional<String> whyNoFencingTokens() {
        return Optional.ofNullable(whyNoFencingTokens);
    }

    @Override
    public Mono<Answer<Optional<String>>> query(LockKey key, Duration timeout) {
        return answer(timeout, () -> {
            queries.incrementAndGet();
            watched.add(key.onTheWire());
            return value(key.onTheWire());
        });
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

    private OwnedReply ownership(LockKey key, String value) {
        InMemorySharedKey shared = shared(key);
        if (shared != null) {
            return shared.has(value) ? OwnedReply.DONE : OwnedReply.ABSENT;
        }
        Entry held = live(key.onTheWire());
        if (held == null) {
            return OwnedReply.ABSENT;
        }
        return held.value.equals(value) ? OwnedReply.DONE : OwnedReply.OTHER;
    }

    private void set(LockKey key, String value, Duration expiry, @Nullable Entry neverShorten) {
        InMemorySharedKey shared = shared(key);
        if (shared != null) {
            shared.set(value, expiry, neverShorten != null);
            entries.put(key.onTheWire(), new Entry(shared));
            return;
        }
        long expiresAt = now() + expiry.toNanos();
        if (neverShorten != null && neverShorten.expiresAtNanos > expiresAt) {
            expiresAt = neverShorten.expiresAtNanos;
        }
        entries.put(key.onTheWire(), new Entry(value, expiresAt));
    }

    private @Nullable Entry live(String key) {
        Entry entry = entries.get(key);
        if (entry != null && entry.expiresAtNanos <= now()) {
            entries.remove(key);
            return null;
        }
        return entry;
    }

    /** Nanoseconds since this was made, so that they can be compared as numbers. */
    private long now() {
        return clock.nanoTime() - startNanos;
    }
}
