package io.redislock.reactor;

import io.redislock.LockInfo;
import io.redislock.LockOptions;
import io.redislock.Outage;
import io.redislock.internal.lease.Expiry;
import io.redislock.internal.lease.LeaseClock;
import io.redislock.internal.lease.NamedExpiry;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnerTokens;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.callbacks.CallbackThreadChooser;
import io.redislock.reactor.internal.callbacks.SafeListener;
import io.redislock.reactor.internal.closing.DrainHold;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.flight.SingleFlight;
import io.redislock.reactor.internal.flight.SingleFlightRegistry;
import io.redislock.reactor.internal.holding.HolderNoteWriter;
import io.redislock.reactor.internal.holding.LeaseServices;
import io.redislock.reactor.internal.inspection.InspectCall;
import io.redislock.reactor.internal.inspection.LocalHolds;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.operator.MonoLosslessPublishOn;
import io.redislock.reactor.internal.overload.AdmissionControl;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.OutageReporter;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.usingwhen.UsingWhenLocksToRelease;
import io.redislock.reactor.internal.waiting.LockTable;
import io.redislock.reactor.internal.work.CallContext;
import io.redislock.reactor.internal.work.EnclosingRequest;
import io.redislock.reactor.internal.work.EngineClockAndStatus;
import io.redislock.reactor.internal.work.ReactorUsingWhen;
import io.redislock.reactor.internal.work.ThreadLocalRestoringSubscriber;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.util.context.ContextView;

/** The API on a {@link LockStore}: checks arguments and puts the parts together. */
final class DefaultReactiveRedisLocks implements ReactiveRedisLocks {

    private final LockStore store;
    private final TimeSource time;
    private final ShutdownPhaseTracker closing;
    private final CallbackThreadChooser signals;
    private final @Nullable Scheduler signalOn;
    private final OutageReporter outages;
    private final HolderNoteWriter notes;
    private final LeaseServices leases;
    private final EngineClockAndStatus engine;
    private final LockTable table;
    private final @Nullable Scheduler scheduler;
    private final String keyPrefix;
    private final LockOptions defaults;
    private final Duration drainTimeout;
    private final LowLevelOperations lowLevel;
    private final LocalHolds holds;
    private final LocksCloser closer;
    private final Mono<Void> closed;
    private final SingleFlightRegistry flights;

    /** @param signalOn where signals are delivered; {@code null} for the thread on which they arise */
    DefaultReactiveRedisLocks(LockStore store, OwnerTokens tokens, LeaseClock clock, @Nullable Scheduler signalOn,
            LocksSettings settings) {
        this.store = store;
        this.signalOn = signalOn;
        this.time = TimeSource.of(clock);
        this.closing = new ShutdownPhaseTracker(time, settings.drainTimeoutChosen());
        this.outages = OutageReporter.forLocks(time, key -> store.serverOf(lockKey(key)));
        SafeListener listener = new SafeListener(settings.listeners(), outages);
        AdmissionControl admission = new AdmissionControl(store, settings.maxPending(), listener, time);
        this.signals = new CallbackThreadChooser(time, signalOn, closing, admission);
        this.table = new LockTable(store, time, closing, admission, signals, listener);
        this.notes = new HolderNoteWriter(settings.instanceName(), store);
        this.leases = new LeaseServices(store, tokens, time, closing, signals, listener, table, notes,
                settings.fencingRetention());
        this.engine = new EngineClockAndStatus(time, admission::spareParallelCapacity,
                closing::mustRejectAcquisition, settings.drainTimeout());
        this.scheduler = settings.scheduler();
        this.keyPrefix = settings.keyPrefix();
        this.defaults = NamedExpiry.asDefaults(settings.defaults());
        this.drainTimeout = settings.drainTimeout();
        requireSupported(defaults);
        this.lowLevel = new LowLevelOperations(store, time, closing, signals, signalOn, outages, leases, table,
                defaults);
        Disposable threads = time.applicationCodeExecutor().retainThreads();
        this.holds = new LocalHolds(table);
        this.closer = new LocksCloser(closing, table, holds, time, settings);
        this.closed = Mono.deferContextual(closer::drainAndClose)
                .doOnTerminate(outages::stopRecordingFailures)
                .then(Mono.defer(store::close))
                .doOnTerminate(leases::stopTimersAndFlushWarnings)
                .then(time.applicationCodeExecutor().awaitQueuedLogLines())
                .doOnTerminate(threads::dispose)
                .cache();
        this.flights = new SingleFlightRegistry(leases, time, closing, signals, admission);
        settings.listeners().forEach(holds::supplyHoldAgeLookupTo);
        table.watch(leases);
    }

    /** {@code InMemoryLocks}, in test-locks, calls this by reflection. */
    DefaultReactiveRedisLocks(LockStore store, LeaseClock clock, @Nullable Scheduler scheduler, LockOptions defaults) {
        this(store, new OwnerTokens(new SecureRandom()), clock, scheduler,
                LocksSettings.inMemory(defaults, List.of(), scheduler));
    }

    @Override
    public Mono<Boolean> take(String key, String value, Duration expiry) {
        return lowLevel.take(lockKey(key), WireText.requireValue("value", value), Expiry.onTheWire("expiry", expiry));
    }

    /** Releases in the background what {@link #take} took for a caller that was cancelled. */
    void releaseTaken(String key, String value, Duration expiry, ContextView context) {
        lowLevel.releaseTaken(lockKey(key), value, expiry, context);
    }

    @Override
    public Mono<Boolean> release(String key, String value) {
        return lowLevel.release(lockKey(key), WireText.requireValue("value", value));
    }

    @Override
    public Mono<Boolean> extend(String key, String value, Duration expiry) {
        return lowLevel.extend(lockKey(key), WireText.requireValue("value", value), Expiry.onTheWire("expiry", expiry));
    }

    @Override
    public Mono<String> query(String key) {
        return lowLevel.query(lockKey(key));
    }

    @Override
    public LockOptions defaults() {
        return defaults;
    }

    @Override
    public Mono<RedisLock> acquire(String key, LockOptions options) {
        return acquisition(key, options, true);
    }

    @Override
    public Mono<RedisLock> acquireOrFail(String key, LockOptions options) {
        return acquisition(key, options, false);
    }

    @Override
    public Optional<Outage> lastOutage() {
        return outages.lastOutage();
    }

    @Override
    public <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
            Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        return SingleFlight.createCall(flights, lockKey(key), this, options, lookup, compute);
    }

    @Override
    public String notifications() {
        return store.notifications(keyPrefix);
    }

    @Override
    public Mono<LockInfo> inspect(String key) {
        LockKey lockKey = lockKey(key);
        return Mono.deferContextual(context -> {
            DrainHold.beginIfPresent(context, closing, signalOn);
            return signals.publishOrReleaseIfCancelled(lockKey,
                    new InspectCall(store, time, closing, notes, table, lockKey, defaults)::createLockInfoSource);
        });
    }

    @Override
    public Mono<Boolean> revoke(String key) {
        LockKey lockKey = lockKey(key);
        return signals.publishOnScheduler(lockKey,
                Mono.deferContextual(caller -> Mono.fromSupplier(() -> holds.revoke(lockKey, caller))));
    }

    @Override
    public LocksInUse inUse() {
        List<LocksInUse.Waiting> waiting = new ArrayList<>();
        table.inspect(lease -> { }, (first, callers) ->
                waiting.add(new LocksInUse.Waiting(first.key().name(), callers, first.timeWaited())));
        return new LocksInUse(holds.listHolds(), List.copyOf(waiting));
    }

    @Override
    public Mono<Void> close() {
        return ThreadLocalRestoringSubscriber.publishInCallerContext(null, Mono.deferContextual(caller -> {
            closer.reportWorkToDrain(caller);
            return new MonoLosslessPublishOn<>(closed, time.applicationCodeExecutor());
        }));
    }

    /** Everything that may acquire a lock runs inside the {@link MonoDiscardOnCancel}. */
    private Mono<RedisLock> acquisition(String key, LockOptions options, boolean emptyWhenBusy) {
        LockKey lockKey = lockKey(key).with(SharingMode.of(Objects.requireNonNull(options, "options")));
        requireSupported(options);
        if (options.isFenced()) {
            lockKey.companion(); // throws if the key cannot have one
        }
        return Mono.deferContextual(context -> {
            Mono<RedisLock> acquisition = acquisitionForOwner(context, lockKey, options, emptyWhenBusy);
            EnclosingRequest request = EnclosingRequest.of(context);
            return request == null ? acquisition : request.admit(context, time, acquisition);
        });
    }

    private Mono<RedisLock> acquisitionForOwner(ContextView context, LockKey lockKey, LockOptions options,
            boolean emptyWhenBusy) {
        if (UsingWhenLocksToRelease.findResponsibleForRelease(context) != null) {
            // An owned acquisition keeps its context, which an operator such as cache() would empty on a cancel.
            return acquisition(lockKey, options.aroundWork(), emptyWhenBusy).contextWrite(Function.identity());
        }
        Mono<RedisLock> asRequested = acquisition(lockKey, options, emptyWhenBusy);
        return CallContext.of(context).acquiringScope() != null ? asRequested : ReactorUsingWhen.detect(asRequested);
    }

    private Mono<RedisLock> acquisition(LockKey lockKey, LockOptions options, boolean emptyWhenBusy) {
        return signals.publishOrReleaseIfCancelled(lockKey,
                () -> new LockHandleAcquisition(leases, engine, closing, table, options,
                table.newWaiter(leases, lockKey, options, emptyWhenBusy), scheduler));
    }

    private void requireSupported(LockOptions options) {
        String unsupported = store.whyUnsupported(options);
        if (unsupported != null) {
            throw new IllegalArgumentException(unsupported);
        }
    }

    private LockKey lockKey(String key) {
        return LockKey.of(keyPrefix, key);
    }

    @Override
    public String toString() {
        return "ReactiveRedisLocks[keyPrefix=" + keyPrefix + ", waiting callers "
                + (store.isWatched(keyPrefix) ? "are woken by Redis" : "rely on " + notifications())
                + ", " + defaults + ", drainTimeout=" + drainTimeout + ']';
    }
}
