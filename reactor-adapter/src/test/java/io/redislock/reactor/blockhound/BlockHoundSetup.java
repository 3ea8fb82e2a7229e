package io.redislock.reactor.blockhound;

import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import reactor.blockhound.BlockHound;
import reactor.blockhound.BlockingOperationError;
import reactor.blockhound.integration.BlockHoundIntegration;

/**
 * Watches for blocking calls on non-blocking threads, and remembers them: an error thrown on an event loop may be
 * caught there by somebody else.
 */
public final class BlockHoundSetup implements BlockHoundIntegration {

    private static final Queue<BlockingOperationError> SEEN = new ConcurrentLinkedQueue<>();

    @Override
    public void applyTo(BlockHound.Builder builder) {
        // Lettuce, Netty and the JDK's queues guard their state with locks that are held for a few instructions, also on
        // event loops, as synchronized does, which cannot be seen here. An error thrown there would leave a connection
        // half made or half closed, and who waits for it waits for ever.
        builder.allowBlockingCallsInside("java.util.concurrent.locks.ReentrantLock", "lock")
                .allowBlockingCallsInside("io.netty.buffer.AdaptivePoolingAllocator", "allocate")
                .blockingMethodCallback(method -> {
                    BlockingOperationError error = new BlockingOperationError(method);
                    SEEN.add(error);
                    throw error;
                });
    }

    /** The calls seen since the last time this was asked. */
    static Queue<BlockingOperationError> takeSeen() {
        Queue<BlockingOperationError> seen = new ConcurrentLinkedQueue<>();
        for (BlockingOperationError error = SEEN.poll(); error != null; error = SEEN.poll()) {
            seen.add(error);
        }
        return seen;
    }
}
