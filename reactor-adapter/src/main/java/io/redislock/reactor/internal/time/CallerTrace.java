package io.redislock.reactor.internal.time;

import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import reactor.core.scheduler.Schedulers;
import reactor.util.context.ContextView;

/**
 * The trace that a tracing agent had on a caller's thread at its subscription, or the absence of one.
 *
 * <p>An agent keeps the trace in a thread-local, but one caller's release sends the next caller's attempt, and one
 * reply may answer many. The agent's assembly hook repairs only the signals, and only for a subscriber that has a
 * trace. Its schedule hook captures and restores either state, and needs no dependency on the agent. So each call has
 * the schedule hooks wrap one task, and later runs its steps inside that task.
 *
 * <p>Such hooks expect a pooled thread, and some clear their thread-locals afterwards instead of restoring them. They
 * are therefore run only on the connections' event loops and on a configured scheduler.
 */
public final class CallerTrace {

    private static final Log LOG = Log.of("io.redislock.reactor.RedisLock");
    /** Passes a step into the wrapped task, which several threads may run at once. */
    private static final ThreadLocal<@Nullable Runnable> STEP = new ThreadLocal<>();
    private static final Runnable TASK = () -> {
        runStep();
        STEP.set(() -> { }); // it stays null only if the step has thrown, which tells that from a hook's failure
    };
    private static final AtomicBoolean FOUND = new AtomicBoolean();

    /** Captured on a thread that has no trace, when the first caller has shown that there is an agent. */
    private static volatile @Nullable CallerTrace empty;

    private final Runnable wrapped;

    private CallerTrace(Runnable wrapped) {
        this.wrapped = wrapped;
    }

    /** That of the present thread; {@code null} if there is no schedule hook. */
    public static @Nullable CallerTrace capture() {
        CallerTrace present = ofPresentThread();
        if (present != null && !FOUND.get() && FOUND.compareAndSet(false, true)) {
            LibraryThreads.INSTANCE.elsewhere(() -> empty = ofPresentThread());
        }
        return present;
    }

    private static @Nullable CallerTrace ofPresentThread() {
        try {
            Runnable wrapped = Schedulers.onSchedule(TASK);
            return wrapped == TASK ? null : new CallerTrace(wrapped);
        } catch (RuntimeException thrown) {
            hookFailed(thrown);
            return null;
        }
    }

    /** That of the call with this context, or an empty one if it is no call's; {@code null} without an agent. */
    public static @Nullable CallerTrace of(ContextView context) {
        CallerTrace own = context.getOrDefault(CallerTrace.class, null);
        return own != null || empty == null || ofPresentThread() == null ? own : empty; // hooks can be removed
    }

    /** Makes a step of the call with this context {@link #run} in its trace. */
    public static Runnable bound(ContextView call, Runnable step) {
        CallerTrace trace = call.getOrDefault(CallerTrace.class, null);
        return trace == null ? step : () -> trace.run(step);
    }

    /** Runs a step at once: in this trace, provided that the thread is a connection's event loop. */
    public void run(Runnable step) {
        if (LoopBudget.isOnEventLoop()) {
            runOnPooledThread(step);
        } else {
            step.run();
        }
    }

    /** Runs a step at once, in this trace. A hook that fails cannot prevent it, because it may deliver a lock. */
    public void runOnPooledThread(Runnable step) {
        STEP.set(step);
        try {
            wrapped.run();
        } catch (RuntimeException thrown) {
            if (STEP.get() == null) {
                throw thrown;
            }
            hookFailed(thrown);
        } finally {
            runStep();
        }
    }

    private static void hookFailed(RuntimeException thrown) {
        LOG.debug("A schedule hook threw, so a call goes on without it: {}", thrown.toString());
    }

    private static void runStep() {
        Runnable step = STEP.get();
        if (step != null) {
            STEP.set(null);
            step.run();
        }
    }
}
