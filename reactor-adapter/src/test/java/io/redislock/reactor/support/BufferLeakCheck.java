package io.redislock.reactor.support;

import io.netty.buffer.UnpooledByteBufAllocator;
import io.netty.channel.Channel;
import io.netty.util.ResourceLeakDetector;
import io.redislock.testsupport.Await;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Fails a test that leaves a buffer of a watched channel unreleased. Netty's paranoid leak detection logs where that
 * buffer was used, but only after a garbage collection, so the allocator's count of bytes decides.
 */
public final class BufferLeakCheck implements BeforeEachCallback, AfterEachCallback {

    private final UnpooledByteBufAllocator allocator = new UnpooledByteBufAllocator(true);
    private final ResourceLeakDetector.Level usualLevel = ResourceLeakDetector.getLevel();

    public void watch(Channel channel) {
        channel.config().setAllocator(allocator);
    }

    @Override
    public void beforeEach(ExtensionContext context) {
        ResourceLeakDetector.setLevel(ResourceLeakDetector.Level.PARANOID);
    }

    @Override
    public void afterEach(ExtensionContext context) {
        ResourceLeakDetector.setLevel(usualLevel);
        Await.until("all buffers are released",
                () -> allocator.metric().usedDirectMemory() + allocator.metric().usedHeapMemory() == 0);
    }
}
