package io.redislock.spring.boot.internal.coroutine;

import java.util.function.Function;

import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.work.WorkTracker;
import kotlin.Unit;
import kotlin.coroutines.AbstractCoroutineContextElement;
import kotlin.coroutines.ContinuationInterceptor;
import kotlin.coroutines.CoroutineContext;
import kotlinx.coroutines.BuildersKt;
import kotlinx.coroutines.CoroutineDispatcher;
import kotlinx.coroutines.CoroutineScopeKt;
import kotlinx.coroutines.CoroutineStart;
import kotlinx.coroutines.Dispatchers;
import kotlinx.coroutines.NonCancellable;
import kotlinx.coroutines.YieldKt;
import kotlinx.coroutines.reactor.MonoKt;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.SignalType;
import reactor.core.publisher.Sinks;

/**
 * One run of a {@code @Locked} method that a coroutine has called. The lock and the other advice work with publishers,
 * so the method runs in a new coroutine that is not a child of the caller's job. This class makes that coroutine behave
 * like a child: it runs the method in the caller's coroutine context, and normally makes the caller's job wait until
 * the method has ended.
 */
public final class LockedCoroutineRun extends AbstractCoroutineContextElement {

    private static final CoroutineContext.Key<LockedCoroutineRun> KEY = new CoroutineContext.Key<>() {
    };

    private final CoroutineContext callerContext;
    private final WorkTracker tracker = new WorkTracker();
    private final Sinks.Empty<Void> endSignal = Sinks.empty();
    private volatile @Nullable RedisLock lock;

    public LockedCoroutineRun(CoroutineContext callerContext) {
        super(KEY);
        this.callerContext = callerContext;
    }

    /** Signals an error, such as a loss, only after the work's coroutines have ended. */
    public Flux<Object> runUnderLock(LockWrapper lockWrapper, Flux<Object> work) {
        return lockWrapper.wrapInLock(acquired -> {
                    lock = acquired;
                    return work.contextWrite(tracker::addToContext);
                })
                // hide() turns off a Reactor shortcut in which then() would throw a fatal error, such as a
                // LinkageError, instead of passing it to onError.
                .onErrorResume(failure -> tracker.awaitCoroutines().then(yieldIfNotAcquired())
                        .then(Mono.error(failure).hide()))
                .switchIfEmpty(yieldIfNotAcquired())
                .doOnTerminate(this::unlinkTrackerAndSignalEnd)
                // hide() keeps doOnTerminate from using its variant for a ConditionalSubscriber, which would throw a
                // fatal error, such as a LinkageError, instead of passing it to onError.
                .hide()
                .doFinally(signal -> {
                    if (signal == SignalType.CANCEL) {
                        awaitReleaseOrLoss().then(tracker.awaitCoroutines())
                                .subscribe(null, null, this::unlinkTrackerAndSignalEnd);
                    }
                });
    }

    /** The outcome may have come at once, and a loop would then keep its dispatcher's thread. */
    private Mono<Object> yieldIfNotAcquired() {
        return Mono.defer(() -> lock == null
                && callerContext.get(ContinuationInterceptor.Key) instanceof CoroutineDispatcher dispatcher
                && dispatcher.isDispatchNeeded(callerContext)
                ? MonoKt.<Unit>mono(dispatcher, (scope, done) -> YieldKt.yield(done)).then(Mono.empty())
                : Mono.empty());
    }

    /** The lock is not released until the coroutine has ended. */
    public Flux<Object> runInCallerContext(Function<CoroutineContext, Publisher<?>> coroutine) {
        return CoroutineEndWatcher.runDeferringRelease(callerContext.plus(this), coroutine);
    }

    /**
     * Returns whether the context comes from {@link #runInCallerContext}. It does not, for example, if other advice has
     * converted the method's flow to a publisher, which collects the flow in an unrelated context.
     */
    public static boolean isPresentIn(CoroutineContext context) {
        return context.get(KEY) != null;
    }

    /** Adds a child to the caller's job that lasts until this run has ended, even after a cancel. */
    public LockedCoroutineRun keepCallerJobActiveUntilEnded() {
        Mono<Unit> end = endSignal.asMono().thenReturn(Unit.INSTANCE);
        BuildersKt.launch(CoroutineScopeKt.CoroutineScope(callerContext), Dispatchers.getUnconfined(),
                CoroutineStart.UNDISPATCHED, (child, done) -> BuildersKt.<Unit>withContext(NonCancellable.INSTANCE,
                        (shielded, next) -> MonoKt.awaitSingleOrNull(end, next), done));
        return this;
    }

    private void unlinkTrackerAndSignalEnd() {
        tracker.unlinkFromEnclosing();
        endSignal.tryEmitEmpty();
    }

    /**
     * The {@code release()} here only waits for a release that has already begun, because it runs after {@code lost()}
     * has completed empty.
     */
    private Mono<?> awaitReleaseOrLoss() {
        RedisLock held = lock;
        return held == null ? Mono.empty()
                : held.lost().cast(Object.class).switchIfEmpty(Mono.defer(held::release)).onErrorComplete();
    }

    /** Runs work under the lock that one invocation of a {@code @Locked} method requires. */
    public interface LockWrapper {

        Flux<Object> wrapInLock(Function<RedisLock, Publisher<?>> work);
    }
}
