package io.redislock.reactor.internal.tracing;

import io.redislock.reactor.internal.thread.EventLoopBudget;
import io.redislock.reactor.internal.thread.LibraryThreads;
import io.redislock.reactor.internal.thread.OffloadedTask;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import reactor.core.scheduler.Schedulers;
import reactor.util.context.ContextView;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOCK_LOG;

/**
 * Remembers the trace that is current when a caller subscribes, so that code can run in it later on another thread.
 *
 * <p>A tracing agent ties the trace to the thread, but the library often acts for one caller on another caller's
 * thread. For example, the thread that releases A's lock also sends B's attempt, which would appear in A's trace.
 *
 * <p>No dependency on the agent is needed. With an agent, {@code Schedulers.onSchedule(task)} returns a wrapper that
 * runs the task in the trace in which the wrapper was created, and each instance holds one such wrapper. The agent's
 * instrumentation of operators is not enough, because it restores a trace only during signals, and never clears one.
 *
 * <p>Switch to the remembered trace only on a connection's event loop, in an {@link OffloadedTask}, or on the
 * configured scheduler. Some agents clear the thread's trace when the wrapper returns, so any other thread could lose a
 * trace of its own.
 */
public final class CallerTracingContext {

    /**
     * The code to run is not yet known when the trace is captured, so the agent wraps {@link #STEP_RUNNER}, which runs
     * what it finds here. This is a thread-local because several threads may run code in the same trace at once.
     */
    private static final ThreadLocal<@Nullable Runnable> PENDING_STEP = new ThreadLocal<>();
    private static final Runnable STEP_RUNNER = () -> {
        runPendingStep();
        // If the step throws, PENDING_STEP stays null, and runInTrace rethrows. This empty step tells runInTrace that a
        // later exception is the agent's, and is only to be logged.
        PENDING_STEP.set(() -> { });
    };
    private static final AtomicBoolean AGENT_DETECTED = new AtomicBoolean();

    /**
     * Keeps an untraced call out of the trace of another caller whose thread sends its commands. It is {@code null}
     * until an agent is detected.
     */
    private static volatile @Nullable CallerTracingContext emptyContext;

    private final Runnable hookWrappedTask;

    private CallerTracingContext(Runnable hookWrappedTask) {
        this.hookWrappedTask = hookWrappedTask;
    }

    /** Returns {@code null} if no schedule hook is installed, or if a hook throws. */
    public static @Nullable CallerTracingContext capture() {
        CallerTracingContext current = ofCurrentThread();
        if (current != null && !AGENT_DETECTED.get() && AGENT_DETECTED.compareAndSet(false, true)) {
            // The library's own threads never have a trace.
            LibraryThreads.INSTANCE.runOnOtherThread(() -> emptyContext = ofCurrentThread());
        }
        return current;
    }

    private static @Nullable CallerTracingContext ofCurrentThread() {
        try {
            Runnable wrapped = Schedulers.onSchedule(STEP_RUNNER);
            return wrapped == STEP_RUNNER ? null : new CallerTracingContext(wrapped);
        } catch (RuntimeException thrown) {
            logHookFailure(thrown);
            return null;
        }
    }

    /**
     * Returns the call's trace. A call without one gets the empty context under an agent, and otherwise {@code null}.
     */
    public static @Nullable CallerTracingContext of(ContextView context) {
        CallerTracingContext own = context.getOrDefault(CallerTracingContext.class, null);
        // The agent may have stopped since it was detected, in which case ofCurrentThread() returns null.
        return own != null || emptyContext == null || ofCurrentThread() == null ? own : emptyContext;
    }

    public static Runnable bindToCallerTrace(ContextView call, Runnable step) {
        CallerTracingContext trace = call.getOrDefault(CallerTracingContext.class, null);
        return trace == null ? step : () -> trace.runInTraceIfOnLibraryThread(step);
    }

    public void runInTraceIfOnLibraryThread(Runnable step) {
        if (EventLoopBudget.isOnEventLoop() || OffloadedTask.isRunning()) {
            runInTrace(step);
        } else {
            step.run();
        }
    }

    /**
     * Runs the step synchronously. It runs even if the agent's code throws, because it may deliver an acquired lock
     * that would otherwise never reach its caller.
     */
    public void runInTrace(Runnable step) {
        PENDING_STEP.set(step);
        try {
            hookWrappedTask.run();
        } catch (RuntimeException thrown) {
            if (PENDING_STEP.get() == null) {
                throw thrown;
            }
            logHookFailure(thrown);
        } finally {
            runPendingStep();
        }
    }

    private static void logHookFailure(RuntimeException thrown) {
        LOCK_LOG.debug("A schedule hook threw, so a call goes on without it: {}", thrown.toString());
    }

    private static void runPendingStep() {
        Runnable step = PENDING_STEP.get();
        if (step != null) {
            PENDING_STEP.set(null);
            step.run();
        }
    }
}
