package io.redislock.reactor.internal.tracing;

import io.redislock.reactor.internal.thread.ApplicationCodeLoopTimeBudget;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.thread.LibraryThreads;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import reactor.core.scheduler.Schedulers;
import reactor.util.context.ContextView;

/**
 * A snapshot of a caller's trace (or of "no trace"), taken when the caller subscribes.
 *
 * <p>A tracing agent keeps the trace in a thread-local, but this library often acts for one caller on another caller's
 * thread. For example, the thread that releases A's lock also acquires it for B. Without the snapshot, B's command
 * would appear in A's trace.
 *
 * <p>This class needs no dependency on the agent. Through {@code Schedulers.onScheduleHook}, an agent wraps any task so
 * that the task runs in the trace that was current at the wrapping. To take a snapshot, this class has the agent wrap a
 * task that runs whatever code it finds in a thread-local. To run code in the trace later, this class puts the code in
 * that thread-local and runs the wrapped task.
 *
 * <p>Restore a snapshot only on a connection's event loop, or on the scheduler configured for the locks. Some agents
 * clear the thread's trace after the wrapped task, so an application's thread would lose its own trace.
 */
public final class CallerTracingContext {

    private static final AsyncLogger LOG = AsyncLogger.of("io.redislock.reactor.RedisLock");
    /**
     * Passes the code to run from {@link #runInTrace} to {@link #STEP_RUNNER}, which takes no arguments. This is a
     * thread-local because several threads may run code in the same trace at once.
     */
    private static final ThreadLocal<@Nullable Runnable> PENDING_STEP = new ThreadLocal<>();
    private static final Runnable STEP_RUNNER = () -> {
        runPendingStep();
        // Record that the code passed to runInTrace has returned normally, by storing a no-op. runInTrace then knows
        // that any later exception comes from the tracing agent's wrapper, and only logs it.
        PENDING_STEP.set(() -> { });
    };
    private static final AtomicBoolean AGENT_DETECTED = new AtomicBoolean();

    /**
     * A snapshot of "no trace", or {@code null} until a tracing agent is detected. An untraced call uses this snapshot.
     * Otherwise its commands, when sent from another caller's thread, would appear in that caller's trace.
     */
    private static volatile @Nullable CallerTracingContext emptyContext;

    private final Runnable hookWrappedTask;

    private CallerTracingContext(Runnable hookWrappedTask) {
        this.hookWrappedTask = hookWrappedTask;
    }

    /**
     * Captures the current thread's trace by means of Reactor's schedule hooks, which a tracing agent installs. Returns
     * {@code null} if no such hook is installed, or if a hook throws.
     */
    public static @Nullable CallerTracingContext capture() {
        CallerTracingContext current = ofCurrentThread();
        if (current != null && !AGENT_DETECTED.get() && AGENT_DETECTED.compareAndSet(false, true)) {
            // Take the snapshot of "no trace" on one of the library's own threads, because those threads have no trace.
            LibraryThreads.INSTANCE.runOnOtherThread(() -> emptyContext = ofCurrentThread());
        }
        return current;
    }

    private static @Nullable CallerTracingContext ofCurrentThread() {
        try {
            // Capture the trace through the tracing agent's schedule hook. The hook that agents put on Reactor's
            // operators would not do: it restores a trace only during a signal, and cannot restore "no trace".
            Runnable wrapped = Schedulers.onSchedule(STEP_RUNNER);
            return wrapped == STEP_RUNNER ? null : new CallerTracingContext(wrapped);
        } catch (RuntimeException thrown) {
            logHookFailure(thrown);
            return null;
        }
    }

    /**
     * Returns the snapshot of the caller's trace that is stored in a call's Reactor context.
     *
     * <p>If the context has no snapshot, the result depends on whether a tracing agent is active. With an agent, it is
     * an empty snapshot, which keeps the call out of other callers' traces. Without an agent, it is {@code null}.
     */
    public static @Nullable CallerTracingContext of(ContextView context) {
        CallerTracingContext own = context.getOrDefault(CallerTracingContext.class, null);
        // A call without a trace gets the snapshot of "no trace" while a tracing agent is active, and null otherwise.
        // An agent can stop at any time, so ofCurrentThread() checks that an agent is still active.
        return own != null || emptyContext == null || ofCurrentThread() == null ? own : emptyContext;
    }

    /**
     * Wraps a task in {@link #runInTraceIfOnEventLoop}, using the caller's trace from the given Reactor context.
     * Returns the task unchanged if the context has no trace.
     */
    public static Runnable bindToCallerTrace(ContextView call, Runnable step) {
        CallerTracingContext trace = call.getOrDefault(CallerTracingContext.class, null);
        return trace == null ? step : () -> trace.runInTraceIfOnEventLoop(step);
    }

    /**
     * Runs the code on the current thread. Switches to the caller's trace only if that thread is a connection's event
     * loop. Any other thread may have a trace of its own, which the tracing agent might not put back afterwards.
     */
    public void runInTraceIfOnEventLoop(Runnable step) {
        if (ApplicationCodeLoopTimeBudget.isOnEventLoop()) {
            runInTrace(step);
        } else {
            step.run();
        }
    }

    /**
     * Runs a step synchronously with the captured trace restored. If the tracing agent's code for restoring the trace
     * throws, the step still runs, because it may deliver an acquired lock that would otherwise never reach its caller.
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
        LOG.debug("A schedule hook threw, so a call goes on without it: {}", thrown.toString());
    }

    private static void runPendingStep() {
        Runnable step = PENDING_STEP.get();
        if (step != null) {
            PENDING_STEP.set(null);
            step.run();
        }
    }
}
