package io.redislock.spring.boot.internal.coroutine;

import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;

import io.redislock.reactor.internal.work.WorkScope;
import kotlin.Unit;
import kotlin.coroutines.AbstractCoroutineContextElement;
import kotlin.coroutines.CoroutineContext;
import kotlinx.coroutines.Job;
import kotlinx.coroutines.JobKt;
import kotlinx.coroutines.ThreadContextElement;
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
 * runs, Kotlin calls {@link #updateThreadContext} with a context that contains the job.
 */
final class LockReleaseDeferringContextElement extends AbstractCoroutineContextElement
        implements ThreadContextElement<Unit> {

    private static final CoroutineContext.Key<LockReleaseDeferringContextElement> KEY = new CoroutineContext.Key<>() {
    };

    private final AtomicBoolean started = new AtomicBoolean();
    private final ContextView subscriberContext;

    private LockReleaseDeferringContextElement(ContextView subscriberContext) {
        super(KEY);
        this.subscriberContext = subscriberContext;
    }

    /**
     * Returns a {@code Flux} that runs a coroutine, and defers the release of the subscriber's lock until that
     * coroutine has ended, even after a cancel.
     *
     * @param caller the context that the coroutine inherits, except for its job
     * @param coroutine a function that creates a publisher, which runs the coroutine in the given context
     */
    static Flux<Object> runCoroutineDeferringLockRelease(CoroutineContext caller,
            Function<CoroutineContext, Publisher<?>> coroutine) {
        return new Flux<>() {
            @Override
            public void subscribe(CoreSubscriber<? super Object> actual) {
                LockReleaseDeferringContextElement element =
                        new LockReleaseDeferringContextElement(actual.currentContext());
                // The lock must stay held while the coroutine runs, even after a cancel. When the coroutine starts,
                // Kotlin calls the element's updateThreadContext method, which defers the release of the lock. With
                // Dispatchers.Unconfined, the coroutine starts inside the subscribe() call below. A cancel could arrive
                // just before Kotlin's callback, and release the lock although the coroutine is about to run. To close
                // that gap, also defer the release from now until subscribe() has returned.
                Disposable startupHold = element.deferReleaseAndRegisterCoroutine(WorkScope::deferRelease);
                try {
                    coroutine.apply(caller.minusKey(Job.Key).plus(element)).subscribe(actual);
                } finally {
                    startupHold.dispose();
                }
            }
        };
    }

    @Override
    public Unit updateThreadContext(CoroutineContext context) {
        if (started.compareAndSet(false, true)) {
            Job job = JobKt.getJob(context);
            Disposable hold = deferReleaseAndRegisterCoroutine(scope -> scope.deferRelease(job::isCancelled));
            job.invokeOnCompletion(cause -> {
                hold.dispose();
                return Unit.INSTANCE;
            });
        }
        return Unit.INSTANCE;
    }

    @Override
    public void restoreThreadContext(CoroutineContext context, Unit before) {
        // There is nothing to restore, because updateThreadContext stores nothing on the thread.
    }

    private Disposable deferReleaseAndRegisterCoroutine(Function<WorkScope, Disposable> holdScope) {
        WorkScope scope = WorkScope.current(subscriberContext);
        Disposable registration = RunningCoroutines.registerCoroutine(subscriberContext);
        return scope == null ? registration : Disposables.composite(holdScope.apply(scope), registration);
    }
}
