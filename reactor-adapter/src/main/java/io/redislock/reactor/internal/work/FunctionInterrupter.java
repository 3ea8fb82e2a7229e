package io.redislock.reactor.internal.work;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import org.jspecify.annotations.Nullable;

/**
 * Interrupts a blocking function, but never the code that follows it on its thread.
 *
 * <p>Functions that are nested on one thread share its interrupt flag with each other and with the application. So an
 * interrupted function clears the flag at its end only if no outer function was interrupted too, and the flag was not
 * set before. A later interrupt by the application looks like a function that restores the flag, and is cleared too.
 */
final class FunctionInterrupter {

    private static final ThreadLocal<@Nullable SharedFlag> CURRENT = new ThreadLocal<>();

    private final @Nullable SharedFlag outerFlag = CURRENT.get();
    private final SharedFlag flag = outerFlag == null ? new SharedFlag() : outerFlag;
    @GuardedBy("this")
    private boolean interrupted;
    @GuardedBy("this")
    private boolean ended;

    private FunctionInterrupter() {
    }

    /** Call this and {@link #end} on the function's thread. */
    static FunctionInterrupter begin() {
        FunctionInterrupter interrupter = new FunctionInterrupter();
        CURRENT.set(interrupter.flag);
        return interrupter;
    }

    synchronized void interrupt() {
        if (!interrupted && !ended) {
            interrupted = true;
            flag.set();
        }
    }

    synchronized void end() {
        ended = true;
        CURRENT.set(outerFlag);
        if (interrupted) {
            flag.takeBack();
        }
    }

    private static final class SharedFlag {

        private final Thread thread = Thread.currentThread();
        @GuardedBy("this")
        private int interruptedFunctions;
        @GuardedBy("this")
        private boolean setByApplication;

        synchronized void set() {
            if (interruptedFunctions++ == 0) {
                setByApplication = thread.isInterrupted();
            }
            thread.interrupt();
        }

        synchronized void takeBack() {
            if (--interruptedFunctions > 0 || setByApplication) {
                thread.interrupt(); // the function may have consumed it
            } else {
                Thread.interrupted();
            }
        }
    }
}
