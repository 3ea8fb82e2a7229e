package io.redislock.reactor.internal.blockhound;

import java.lang.StackWalker.StackFrame;
import java.util.function.Predicate;

/**
 * Tells BlockHound, at each blocking call of an overflow thread, whether it comes from code that has left an event loop
 * for more processors. Waiting for an in-process lock does not count, because on that one loop, the code would not have
 * contended with itself.
 */
final class MovedCodePredicate implements Predicate<Thread> {

    static boolean isOverflowThread(Thread thread) {
        return thread.getName().startsWith("redislock-overflow");
    }

    @Override
    public boolean test(Thread current) {
        return isOverflowThread(current) && StackWalker.getInstance().walk(frames -> frames
                .map(StackFrame::getClassName)
                .takeWhile(type -> !isLock(type))
                .anyMatch("io.redislock.reactor.internal.thread.ProcessorDemand"::equals));
    }

    private static boolean isLock(String type) {
        return type.startsWith("java.util.concurrent.locks.Reentrant")
                || type.startsWith("java.util.concurrent.locks.StampedLock");
    }
}
