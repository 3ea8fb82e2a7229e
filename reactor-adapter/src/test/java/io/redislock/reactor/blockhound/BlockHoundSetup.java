package io.redislock.reactor.blockhound;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import java.lang.StackWalker.StackFrame;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.locks.ReentrantLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.concurrent.locks.StampedLock;
import java.util.function.Supplier;
import java.util.stream.Stream;
import reactor.blockhound.BlockHound;
import reactor.blockhound.BlockingOperationError;
import reactor.blockhound.integration.BlockHoundIntegration;

/**
 * Watches for blocking calls on non-blocking threads, and remembers them: an error thrown on an event loop may be
 * caught there by somebody else.
 */
public final class BlockHoundSetup implements BlockHoundIntegration {

    private static final Set<Class<?>> LOCKS =
            Set.of(ReentrantLock.class, ReentrantReadWriteLock.class, StampedLock.class);
    private static final StackWalker STACK = StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE);
    private static final Queue<BlockingOperationError> SEEN = new ConcurrentLinkedQueue<>();

    @Override
    public void applyTo(BlockHound.Builder builder) {
        builder.blockingMethodCallback(method -> {
            if (!STACK.walk(BlockHoundSetup::isLockOfAnother)) {
                BlockingOperationError error = new BlockingOperationError(method);
                SEEN.add(error);
                throw error;
            }
        });
        builder.allowBlockingCallsInside(BlockHoundSetup.class.getName(), "blockOnPurpose");
    }

    /** For a test of what an application without BlockHound may do. */
    public static <T> T blockOnPurpose(Supplier<T> code) {
        return code.get();
    }

    /**
     * The tests' own executors and clients have short locks too, and an error thrown inside one would corrupt it. A
     * lock counts as the library's if the library has called it directly, or through the JDK, Lettuce or Netty. Reactor
     * is not in that list, because the library runs a test's publishers through it.
     */
    private static boolean isLockOfAnother(Stream<StackFrame> stack) {
        List<Class<?>> fromLock = stack.<Class<?>>map(StackFrame::getDeclaringClass)
                .dropWhile(type -> !LOCKS.contains(type.getNestHost())).toList();
        return !fromLock.isEmpty() && fromLock.stream()
                .filter(type -> !type.getName().matches("(java|jdk|sun|io\\.lettuce|io\\.netty)\\..*"))
                .limit(1).noneMatch(BlockHoundSetup::isInLibrary);
    }

    /** Goes by the jar or folder, because the tests share the library's packages. */
    private static boolean isInLibrary(Class<?> type) {
        return Stream.of(ReactiveRedisLocks.class, LockOptions.class).anyMatch(module ->
                module.getProtectionDomain().getCodeSource().equals(type.getProtectionDomain().getCodeSource()));
    }

    /** The calls seen since the last time this was asked. */
    public static Queue<BlockingOperationError> takeSeen() {
        Queue<BlockingOperationError> seen = new ConcurrentLinkedQueue<>();
        for (BlockingOperationError error = SEEN.poll(); error != null; error = SEEN.poll()) {
            seen.add(error);
        }
        return seen;
    }
}
