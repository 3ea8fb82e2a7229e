package io.redislock.spring.boot.internal.coroutine;

import io.redislock.reactor.internal.work.CoroutineThreadMarker;
import io.redislock.reactor.internal.work.EnclosingWork;
import io.redislock.reactor.internal.work.WorkScope;
import io.redislock.reactor.internal.work.WorkTracker;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import kotlin.Unit;
import kotlin.coroutines.AbstractCoroutineContextElement;
import kotlin.coroutines.CoroutineContext;
import kotlinx.coroutines.CoroutineScope;
import kotlinx.coroutines.Job;
import kotlinx.coroutines.JobKt;
import kotlinx.coroutines.ThreadContextElement;
import kotlinx.coroutines.reactor.ReactorContext;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import reactor.core.CoreSubscriber;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Flux;
import reactor.util.context.ContextView;

/**
 * A coroutine context element that defers the release of the lock, and the rollback of a transaction, until the
 * coroutine behind a publisher has ended, including its {@code finally} blocks.
 *
 * <p>Only the coroutine's {@code Job} shows that end, because a cancelled publisher sends no further signal. Spring
 * does not expose the job, so this class obtains it by being a {@code ThreadContextElement}: before the coroutine first
 * runs, Kotlin calls {@link #updateThreadContext} with a context that contains the job. As such an element, it also
 * sets the {@link CoroutineThreadMarker}.
 */
final class CoroutineEndWatcher extends AbstractCoroutineContextElement
        implements ThreadContextElement<@Nullable WorkScope> {

    private static final CoroutineContext.Key<CoroutineEndWatcher> KEY = new CoroutineContext.Key<>() {
    };

    private final AtomicBoolean started = new AtomicBoolean();
    private final ContextView subscriberContext;
    /** The watched jobs that have not ended, or {@code null} if only the first job is watched. */
    private final @Nullable Set<Job> rootJobs;

    private CoroutineEndWatcher(ContextView subscriberContext, boolean throughProxies) {
        super(KEY);
        this.subscriberContext = subscriberContext;
        this.rootJobs = throughProxies ? ConcurrentHashMap.newKeySet() : null;
    }

    /**
     * Runs the publisher that {@code coroutine} creates. The function must start its coroutine in the context that it
     * is given, which inherits everything from {@code caller} but the job.
     */
    static Flux<Object> runDeferringRelease(CoroutineContext caller,
            Function<CoroutineContext, Publisher<?>> coroutine) {
        return runDeferringRelease(caller, false, coroutine);
    }

    /**
     * A Spring proxy runs a suspending function in a new coroutine, which has its caller's context but no parent, so a
     * cancelled caller does not wait for it. With {@code throughProxies}, the release waits for such coroutines too.
     */
    static Flux<Object> runDeferringRelease(CoroutineContext caller, boolean throughProxies,
            Function<CoroutineContext, Publisher<?>> coroutine) {
        return new Flux<>() {
            @Override
            public void subscribe(CoreSubscriber<? super Object> actual) {
                CoroutineEndWatcher element =
                        new CoroutineEndWatcher(actual.currentContext(), throughProxies);
                // With Dispatchers.Unconfined, the coroutine starts inside subscribe(). A cancel just before
                // updateThreadContext could release the lock although the coroutine is about to run. This hold closes
                // that gap.
                Disposable startupHold = element.holdAndRegister(EnclosingWork::deferRelease);
                try {
                    coroutine.apply(caller.minusKey(Job.Key).plus(element)).subscribe(actual);
                } finally {
                    startupHold.dispose();
                }
            }
        };
    }

    @Override
    public @Nullable WorkScope updateThreadContext(CoroutineContext context) {
        if (beginsToWatch(context)) {
            Job job = JobKt.getJob(context);
            Disposable hold = holdAndRegister(scope -> scope.deferRelease(job::isCancelled));
            job.invokeOnCompletion(cause -> {
                hold.dispose();
                if (rootJobs != null) {
                    rootJobs.remove(job);
                }
                return Unit.INSTANCE;
            });
        }
        ReactorContext reactor = context.get(ReactorContext.Key);
        return CoroutineThreadMarker.swapCurrent(reactor == null ? null : WorkScope.current(reactor.getContext()));
    }

    @Override
    public void restoreThreadContext(CoroutineContext context, @Nullable WorkScope before) {
        CoroutineThreadMarker.swapCurrent(before);
    }

    private boolean beginsToWatch(CoroutineContext context) {
        if (rootJobs == null) {
            return started.compareAndSet(false, true);
        }
        Job job = context.get(Job.Key);
        // A coroutine's job is also its scope. Other jobs, such as NonCancellable, may never end.
        return job instanceof CoroutineScope && job.getParent() == null && rootJobs.add(job);
    }

    private Disposable holdAndRegister(Function<EnclosingWork, Disposable> holdScope) {
        EnclosingWork scope = WorkScope.current(subscriberContext);
        Disposable registration = WorkTracker.registerCoroutine(subscriberContext);
        return scope == null ? registration : Disposables.composite(holdScope.apply(scope), registration);
    }
}
