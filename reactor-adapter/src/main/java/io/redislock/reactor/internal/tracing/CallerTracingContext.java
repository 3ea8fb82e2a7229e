package io.redislock.reactor.internal.tracing;

import io.redislock.reactor.internal.thread.ApplicationCodeLoopTimeBudget;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.thread.LibraryThreads;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import reactor.core.scheduler.Schedulers;
import reactor.util.context.ContextView;

/**
 * Remembers the trace that is current when a caller subscribes. The library can then run code in that trace later, on
 * another thread.
 *
 * <p>A tracing agent ties the current trace to the thread, but this library often acts for one caller on another
 * caller's thread. For example, the thread that releases A's lock also acquires the lock for B. Without this class, B's
 * command would appear in A's trace.
 *
 * <p>This class needs no dependency on the agent, because agents plug into Reactor. With an agent installed,
 * {@code Schedulers.onSchedule(task)} returns a wrapper that runs the task in the trace in which the wrapper was
 * created. Each instance of this class holds one such wrapper.
 *
 * <p>Switch to the remembered trace only on a connection's event loop, or on the scheduler configured for the locks.
 * Some agents clear the thread's trace when the wrapper returns, so an application's thread would lose its own trace.
 */
public final class CallerTracingContext {

    private static final AsyncLogger LOG = AsyncLogger.of("io.redislock.reactor.RedisLock");
    /**
     * Holds the code that {@link #runInTrace} is about to run in a caller's trace.
     *
     * <p>A tracing agent captures a trace by wrapping a {@code Runnable}, at a time when the code to run is not yet
     * known. So the agent is given a fixed {@code Runnable}, {@link #STEP_RUNNER}, which runs whatever it finds in this
     * field. The field is a thread-local because several threads may run code in the same trace at once.
     */
    private static final ThreadLocal<@Nullable Runnable> PENDING_STEP = new ThreadLocal<>();
    private static final Runnable STEP_RUNNER = () -> {
        runPendingStep();
        // The line above took a task out of the thread-local PENDING_STEP and ran it. If the task throws, PENDING_STEP
        // stays null, and runInTrace rethrows the exception.
        // Here the task has succeeded, but the tracing agent's code around this Runnable may still throw. Put an empty
        // task into PENDING_STEP, so that runInTrace finds it non-null and only logs the agent's exception.
        PENDING_STEP.set(() -> { });
    };
    private static final AtomicBoolean AGENT_DETECTED = new AtomicBoolean();

    /**
     * A tracing context that contains no trace, for use by untraced calls. It is {@code null} until a tracing agent is
     * detected.
     *
     * <p>The library may send a call's commands from a thread that is working for a different, traced caller. Without
     * the empty context, those commands would appear in that other caller's trace.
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
            // A tracing agent has been detected for the first time. Untraced calls now need an empty tracing context to
            // run in, or their commands could appear in another caller's trace. Capture that empty context on one of
            // the library's own threads, which never have a trace.
            LibraryThreads.INSTANCE.runOnOtherThread(() -> emptyContext = ofCurrentThread());
        }
        return current;
    }

    private static @Nullable CallerTracingContext ofCurrentThread() {
        try {
            // Capture the current trace by passing a Runnable to Schedulers.onSchedule. If a tracing agent has
            // installed a schedule hook, the result is a wrapper that runs the Runnable in this trace.
            // Agents also instrument Reactor's operators, but the library cannot rely on that alone. The instrumented
            // operators restore a trace only during signals such as onNext. They also never clear a thread's trace, so
            // an untraced caller's commands could appear in another caller's trace.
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
        // A call without a trace may run on a thread that carries another caller's trace. To keep the call out of that
        // trace, return emptyContext, which was captured on a thread that had no trace.
        // If the tracing agent has stopped since then, there is no trace to keep out of, so return null instead. To
        // find out whether the agent still runs, try to capture a trace: ofCurrentThread() returns null without an
        // agent.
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
