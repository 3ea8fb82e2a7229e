package io.redislock.reactor.internal.work;

import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.internal.lease.LeaseClock;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * Counts what still runs under a lock. The release waits for the count to reach zero, and the lease is renewed until
 * then. Work finds its scope in the Reactor context.
 *
 * <pre>
 *   the work's publisher   begin ------------- cancelled: exit
 *   a transaction in it            hold ------------------------ rolled back: dispose
 *   the lock               held ------------------------------------------------------ released
 * </pre>
 *
 * <p>Monitors are taken from an inner scope to an outer one, and no foreign code runs under them.
 */
public final class WorkScope {

    /** Another implementation of the locks may be a test's, which runs on virtual time. */
    private static final Time UNSERVED = Time.of(LeaseClock.system());
    private static final Consumer<BooleanSupplier> ENDED_TERM = closing -> { };

    private volatile @Nullable WorkScope outer;
    private volatile @Nullable RedisLock lock;
    private volatile @Nullable Scheduler scheduler;
    /** Set before the lock is asked for, so every thread that gets the outcome sees it. */
    private Time time = UNSERVED;
    private volatile @Nullable Grants grants;
    private volatile @Nullable Consumer<BooleanSupplier> term;
    private volatile @Nullable List<Activity> atRevocation;
    private @Nullable Runnable onEnd;
    private @Nullable Disposable enclosingHold;
    private @Nullable Set<Activity> activities;
    private int running;

    /** @param caller the context of the call, which may be that of work under another lock */
    public WorkScope(ContextView caller) {
        this.outer = firstRunning(CallContext.of(caller).workOrBlocking());
    }

    /** The innermost scope of this context, which may have ended; {@code null} outside any. */
    public static @Nullable WorkScope current(ContextView context) {
        return context.getOrDefault(WorkScope.class, null);
    }

    public boolean isTerm() {
        return term != null;
    }

    /**
     * This is the term of a leader, which is not expected to end by itself.
     *
     * @param served is given a test for whether the locks are closing, each time that they are asked for this lock
     */
    public void markTerm(Consumer<BooleanSupplier> served) {
        term = served;
    }

    @Nullable WorkScope outer() {
        return outer;
    }

    static @Nullable WorkScope firstRunning(@Nullable WorkScope innermost) {
        WorkScope scope = innermost;
        while (scope != null && !scope.isRunning()) {
            scope = scope.outer;
        }
        return scope;
    }

    /** The context for acquiring the lock. */
    public Context acquiring(Context caller) {
        return CallContext.acquiring(caller, this);
    }

    /** These locks were asked for the lock of this work. */
    public void servedBy(Engine engine, boolean nested) {
        time = engine.time();
        Consumer<BooleanSupplier> candidate = term;
        if (candidate != null) {
            candidate.accept(() -> engine.closing().refusesLock(nested));
        }
    }

    /** For timers that belong to this work. */
    public Time time() {
        return time;
    }

    /** Records a lease that was acquired for the work, which may need several. */
    public synchronized void add(Grant grant) {
        grants = new Grants(grant, grants);
    }

    /** The expiry of the lease that was added last; the default when there is none or the scope has ended. */
    public Duration expiry() {
        Grants last = grants;
        Grant lease = last == null ? null : last.get();
        return (lease == null ? LockOptions.defaults() : lease.options()).expiry();
    }

    /** The leases on this key of this scope and the enclosing ones that still run, innermost first. */
    public List<Grant> grantsOf(LockKey key) {
        List<Grant> found = new ArrayList<>();
        for (WorkScope scope = this; scope != null; scope = scope.outer) {
            Grants.forEach(scope.grants, grant -> {
                if (grant.lockKey().equals(key)) {
                    found.add(grant);
                }
            });
        }
        return found;
    }

    /** The context of the work. */
    public Context within(Context caller) {
        return CallContext.within(WorkContext.of(Objects.requireNonNull(lock, "running"), caller), this);
    }

    /**
     * The work begins, and counts until {@link #exit}. Check {@link RedisLock#isAcquired()} afterwards: closing
     * releases a lock at once unless its scope is running.
     *
     * @param release called once, on the thread that brings the count to zero
     */
    public synchronized void begin(RedisLock acquired, Runnable release) {
        running = 1;
        onEnd = release;
        lock = acquired;
    }

    /** The work is about to be called. Separate from {@link #begin}, because it may send commands. */
    public void useGrants() {
        Grants.forEach(grants, Grant::onUsed);
    }

    /** Completes when the lock is lost or released. */
    public Mono<Void> lockEnded() {
        RedisLock held = lock;
        return held == null ? Mono.empty() : held.lost().then();
    }

    /** Completes when nothing runs in this scope any more. */
    public synchronized Mono<Void> ended() {
        Runnable release = onEnd;
        if (release == null) {
            return Mono.empty();
        }
        Sinks.Empty<Void> ended = Sinks.empty();
        onEnd = () -> {
            release.run();
            ended.tryEmitEmpty();
        };
        return ended.asMono();
    }

    public boolean isRunning() {
        return lock != null;
    }

    /** The lock; {@code null} unless the scope is running. */
    public @Nullable RedisLock lock() {
        return lock;
    }

    /** Defers the release of this lock and all enclosing ones, as far as they are not released yet, until disposed. */
    public Disposable hold() {
        if (!enter()) {
            WorkScope enclosing = outer;
            return enclosing == null ? Disposables.disposed() : enclosing.hold();
        }
        holdEnclosing();
        Disposable.Swap once = Disposables.swap();
        once.replace(this::exit);
        return once;
    }

    /** As {@link #hold()}, and lists the activity in this scope and the enclosing ones meanwhile. */
    public Disposable hold(Activity activity) {
        Disposable hold = hold();
        list(activity, true);
        return () -> {
            list(activity, false);
            hold.dispose();
        };
    }

    private void list(Activity activity, boolean listed) {
        for (WorkScope scope = this; scope != null; scope = scope.outer) {
            scope.listHere(activity, listed);
        }
    }

    private synchronized void listHere(Activity activity, boolean listed) {
        if (listed && running > 0) {
            activities = activities == null ? new HashSet<>(2) : activities;
            activities.add(activity);
        } else if (activities != null) {
            activities.remove(activity);
        }
    }

    /** Those that run now, also under nested locks. */
    public synchronized List<Activity> activities() {
        return activities == null ? List.of() : List.copyOf(activities);
    }

    /** One of its leases is revoked. The work is about to be cancelled, which concerns its other leases too. */
    public synchronized void markRevoked() {
        if (running > 0 && atRevocation == null) {
            atRevocation = activities();
        }
    }

    public boolean isRevoked() {
        return atRevocation != null;
    }

    /** An activity that ended by itself, before the cancel came, does not count: other work may have followed it. */
    public boolean wasStoppedByRevocation() {
        List<Activity> revoked = atRevocation;
        return revoked != null && revoked.stream().anyMatch(Activity::isStopped);
    }

    /** Defers the release of the enclosing locks until this scope has ended. */
    public synchronized void holdEnclosing() {
        WorkScope enclosing = outer;
        if (running > 0 && enclosing != null && enclosingHold == null) {
            enclosingHold = enclosing.hold();
        }
    }

    /** The losses of the enclosing locks. They arrive as a cancel, which work that finishes on cancel ignores. */
    public Flux<LockLostException> enclosingLosses() {
        Flux<LockLostException> losses = Flux.empty();
        for (WorkScope scope = outer; scope != null; scope = scope.outer) {
            RedisLock enclosing = scope.lock;
            if (enclosing != null) {
                losses = losses.mergeWith(enclosing.lost()
                        .map(loss -> new LockLostException(enclosing.key(), loss, enclosing.isRevoked())));
            }
        }
        return losses;
    }

    /** Counts until {@link #exit}. Returns false, and does not count, when the scope is not running. */
    synchronized boolean enter() {
        if (running == 0) {
            return false;
        }
        running++;
        return true;
    }

    /** Ends what {@link #begin} or {@link #enter} has counted. */
    public void exit() {
        Runnable release;
        Disposable enclosing;
        synchronized (this) {
            if (--running > 0) {
                return;
            }
            release = Objects.requireNonNull(onEnd, "begun");
            enclosing = enclosingHold;
            // A context can outlive the work, and must not retain it.
            onEnd = null;
            enclosingHold = null;
            lock = null;
            grants = null;
            term = term == null ? null : ENDED_TERM;
            outer = firstRunning(outer);
        }
        try {
            release.run();
        } finally {
            if (enclosing != null) {
                enclosing.dispose();
            }
        }
    }

    /** Records the scheduler that the locks were configured with. */
    public void blockOn(Scheduler configured) {
        scheduler = configured;
    }

    /** {@code null} if none was configured, or one without threads. */
    @Nullable Scheduler blockingScheduler() {
        Scheduler configured = scheduler;
        return configured == Schedulers.immediate() ? null : configured;
    }
}
