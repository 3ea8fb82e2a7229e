package io.redislock.spring.boot.internal.coroutine;

import java.util.function.Function;

import io.redislock.reactor.RedisLock;
import kotlin.Unit;
import kotlin.coroutines.AbstractCoroutineContextElement;
import kotlin.coroutines.CoroutineContext;
import kotlinx.coroutines.BuildersKt;
import kotlinx.coroutines.CoroutineScopeKt;
import kotlinx.coroutines.CoroutineStart;
import kotlinx.coroutines.Dispatchers;
import kotlinx.coroutines.NonCancellable;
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
    private final RunningCoroutines coroutines = new RunningCoroutines();
    private final Sinks.Empty<Void> endSignal = Sinks.empty();
    private volatile @Nullable RedisLock lock;

    public LockedCoroutineRun(CoroutineContext callerContext) {
        super(KEY);
        this.callerContext = callerContext;
    }

    /**
     * Runs the work under the lock. An error, such as the loss of the lock, is signalled only after the work's
     * coroutines have ended.
     */
    public Flux<Object> runUnderLock(LockWrapper lockWrapper, Flux<Object> work) {
        return lockWrapper.wrapInLock(acquired -> {
                    lock = acquired;
                    return work.contextWrite(coroutines::addToContext);
                })
                // hide() turns off a Reactor shortcut in which then() would throw a fatal error, such as a
                // LinkageError, instead of passing it to onError.
                .onErrorResume(failure -> coroutines.awaitAllEnded().then(Mono.error(failure).hide()))
                .doOnTerminate(this::unlinkTrackerAndSignalEnd)
                // hide() keeps doOnTerminate from using its variant for a ConditionalSubscriber, which would throw a
                // fatal error, such as a LinkageError, instead of passing it to onError.
                .hide()
                .doFinally(signal -> {
                    if (signal == SignalType.CANCEL) {
                        awaitReleaseOrLoss().then(coroutines.awaitAllEnded())
                                .subscribe(null, null, this::unlinkTrackerAndSignalEnd);
                    }
                });
    }

    /**
     * Runs a coroutine of the locked method in the caller's coroutine context. The lock is not released until that
     * coroutine has ended.
     */
    public Flux<Object> runInCallerContext(Function<CoroutineContext, Publisher<?>> coroutine) {
        return LockReleaseDeferringContextElement.runCoroutineDeferringLockRelease(callerContext.plus(this), coroutine);
    }

    /**
     * Returns whether the context belongs to a coroutine that {@link #runInCallerContext} started, or was inherited
     * from such a coroutine. Only those contexts contain a {@code LockedCoroutineRun}.
     *
     * <p>The result is false, for example, if other AOP advice has converted the locked method's flow to a publisher.
     * That conversion collects the flow in a new, unrelated context.
     */
    public static boolean isPresentIn(CoroutineContext context) {
        return context.get(KEY) != null;
    }

    /**
     * Adds a child to the caller's job that lasts until this run has ended, even after a cancel. The caller's job
     * therefore cannot complete while the locked method is still running.
     */
    public LockedCoroutineRun keepCallerJobActiveUntilEnded() {
        Mono<Unit> end = endSignal.asMono().thenReturn(Unit.INSTANCE);
        BuildersKt.launch(CoroutineScopeKt.CoroutineScope(callerContext), Dispatchers.getUnconfined(),
                CoroutineStart.UNDISPATCHED, (child, done) -> BuildersKt.<Unit>withContext(NonCancellable.INSTANCE,
                        (shielded, next) -> MonoKt.awaitSingleOrNull(end, next), done));
        return this;
    }

    private void unlinkTrackerAndSignalEnd() {
        coroutines.clearReferenceToEnclosingTracker();
        endSignal.tryEmitEmpty();
    }

    /**
     * Waits until the lock is lost, or until other code has finished releasing it.
     *
     * <p>The {@code release()} call here starts no release. It runs only after {@code lost()} has completed empty,
     * which means that a release has already begun, and it waits for that release to finish.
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
