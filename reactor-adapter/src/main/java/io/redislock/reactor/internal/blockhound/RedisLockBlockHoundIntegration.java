package io.redislock.reactor.internal.blockhound;

import io.redislock.reactor.internal.thread.OnDemandThreadScheduler;
import java.lang.StackWalker.StackFrame;
import java.util.List;
import reactor.blockhound.BlockHound;
import reactor.blockhound.integration.BlockHoundIntegration;

/**
 * Makes BlockHound follow code that moves off an event loop, and tolerate the in-process locks that the library takes
 * on threads that must not block.
 *
 * <p>Each of these locks is held for a few instructions, like a monitor. Unlike a monitor, it parks a thread that has
 * to wait, so BlockHound would report a blocking call whenever two threads contend for it. BlockHound's error would
 * corrupt the lock's queue, and leave all later callers waiting.
 */
public final class RedisLockBlockHoundIntegration implements BlockHoundIntegration {

    @Override
    public void applyTo(BlockHound.Builder builder) {
        builder.addDynamicThreadPredicate(RedisLockBlockHoundIntegration::isOverflowThread)
                .nonBlockingThreadPredicate(others -> others.or(RedisLockBlockHoundIntegration::runsMovedCode));
        // These methods take the lock on the queue of the JDK's scheduled executor. None of them runs a task, so the
        // exemption cannot hide a blocking call in a task.
        List.of("schedule", "cancel", "endIfIdle")
                .forEach(method -> builder.allowBlockingCallsInside(OnDemandThreadScheduler.class.getName(), method));
        // These methods can wait briefly for an in-process lock while the library opens, uses or closes a connection.
        builder.allowBlockingCallsInside("io.lettuce.core.protocol.SharedLock", "incrementWriters")
                .allowBlockingCallsInside("io.lettuce.core.protocol.SharedLock", "doExclusive")
                .allowBlockingCallsInside("io.lettuce.core.internal.AbstractInvocationHandler$MethodTranslator", "of")
                .allowBlockingCallsInside("io.lettuce.core.resource.DefaultEventLoopGroupProvider", "release")
                .allowBlockingCallsInside("io.netty.buffer.AdaptivePoolingAllocator", "allocate");
    }

    private static boolean isOverflowThread(Thread thread) {
        return thread.getName().startsWith("redislock-overflow");
    }

    /**
     * Tells BlockHound, at each blocking call of an overflow thread, whether it comes from code that has left an event
     * loop for more processors. Waiting for an in-process lock does not count, because on that one loop, the code would
     * not have contended with itself.
     */
    private static boolean runsMovedCode(Thread current) {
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
