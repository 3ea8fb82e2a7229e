package io.redislock.reactor.internal.work;

import io.redislock.LockLoss;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.time.PerSubjectThrottle;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collections;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Flow;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * Keeps the result of a blocking or suspending function from running without the lock. A publisher has not begun, and
 * only its caller knows how to subscribe to it, so the call fails. A future is already running, so the release waits
 * for it. That wait occupies no thread. It outlasts a cancel, because cancelling a future rarely stops its task. But a
 * future may also be waiting for the next holder of its key, so a long wait draws a warning.
 */
public final class UnfinishedResults {

    /** A plain {@code Future} has no callback, so it is polled at intervals that grow to this length. */
    private static final int MAX_POLL_MILLIS = 100;
    /** It goes by names, because Kotlin may be absent. Collecting a {@code SharedFlow} starts no work. */
    private static final ClassValue<Boolean> IS_LAZY = new ClassValue<>() {
        @Override
        protected Boolean computeValue(Class<?> type) {
            return Publisher.class.isAssignableFrom(type) || Flow.Publisher.class.isAssignableFrom(type)
                    || (isSubtype(type, "kotlinx.coroutines.flow.Flow")
                            && !isSubtype(type, "kotlinx.coroutines.flow.SharedFlow"));
        }
    };

    /**
     * Correct futures can be slow too, so each {@code ReactiveRedisLocks} warns of only three keys an hour. The map's
     * keys are the issuers of the grants.
     */
    private static final Map<Object, PerSubjectThrottle> WARNING_LIMITS =
            Collections.synchronizedMap(new WeakHashMap<>());

    private UnfinishedResults() {
    }

    /** Call this while the scope is running. */
    static void checkResultOfBlockingFunction(@Nullable Object result, WorkScope scope) {
        check(result, scope, "blocking function",
                "Use withLock for a Mono, withLockMany for a Flux, or withLockAsFlow for a Flow");
    }

    /** @param work the coroutine's Reactor context, which has no scope if the locks are a mock */
    public static void checkResultOfCoroutine(@Nullable Object result, ContextView work) {
        WorkScope scope = WorkScope.current(work);
        if (scope != null) {
            check(result, scope, "coroutine",
                    "Await it inside, as with awaitSingleOrNull() or toList(), or use withLockAsFlow for a stream");
        }
    }

    private static void check(@Nullable Object result, WorkScope scope, String kindOfWork, String remedy) {
        LockProtectingWork lock = scope.protectingLock();
        if (result == null || lock == null) {
            return;
        }
        if (result instanceof CompletionStage<?> stage) {
            Disposable.Composite hold = Disposables.composite(scope.deferRelease());
            stage.whenComplete((value, failure) -> hold.dispose());
            warnUnlessEndedInTime(hold, scope, lock, kindOfWork);
        } else if (result instanceof Future<?> future && !future.isDone()) {
            Disposable.Composite hold = Disposables.composite(scope.deferRelease());
            warnUnlessEndedInTime(hold, scope, lock, kindOfWork);
            Flux.range(1, Integer.MAX_VALUE)
                    .map(round -> Duration.ofMillis(Math.min(round, MAX_POLL_MILLIS)))
                    .concatMap(scope.time()::delayThenLeaveTimerThread)
                    .takeUntil(tick -> future.isDone())
                    .takeUntilOther(scope.whenLockEnded())
                    .subscribe(null, timerShutDown -> hold.dispose(), hold::dispose);
        } else if (IS_LAZY.get(result.getClass())) {
            throw new IllegalStateException("The " + kindOfWork + " under the lock " + WireText.shown(lock.key())
                    + " has returned a publisher or a flow, which would run without the lock. " + remedy);
        }
    }

    /** A lease that is not renewed runs out just before the expiry has passed, and counts too. */
    private static void warnUnlessEndedInTime(Disposable.Composite hold, WorkScope scope, LockProtectingWork lock,
            String kindOfWork) {
        if (hold.isDisposed()) {
            return;
        }
        String key = WireText.shown(lock.key());
        Mono<LockLoss> ranOut = lock.lost().filter(loss -> loss == LockLoss.EXPIRED);
        Object issuer = scope.ownGrants().stream().findFirst().map(UndecoratedGrantedLock::issuer).orElse(scope.time());
        hold.add(Mono.firstWithSignal(ranOut, scope.time().delay(scope.expiryOptionOfLastLock())).subscribe(late -> {
            String message = "The " + kindOfWork + " under the lock " + key + " has returned a future or a Deferred "
                    + "that is still open after one expiry. The call waits for it and keeps the lock meanwhile, even "
                    + "if it is cancelled. If the result needs no lock, return it inside another object";
            if (WARNING_LIMITS.computeIfAbsent(issuer,
                    absent -> new PerSubjectThrottle(scope.time(), Duration.ofHours(1), 3)).tryAcquire(key)) {
                AsyncLogger.LOCK_LOG.warn("{}", message);
            } else {
                AsyncLogger.LOCK_LOG.debug("{}", message);
            }
        }));
    }

    private static boolean isSubtype(@Nullable Class<?> type, String name) {
        return type != null && (type.getName().equals(name) || isSubtype(type.getSuperclass(), name)
                || Arrays.stream(type.getInterfaces()).anyMatch(parent -> isSubtype(parent, name)));
    }
}
