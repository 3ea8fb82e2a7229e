package io.redislock.spring.boot.internal.connection;

import org.jspecify.annotations.Nullable;
import org.springframework.context.SmartLifecycle;

/**
 * Starts and stops the locks bean even if a post-processor wraps it in a decorator, which hides its lifecycle methods
 * from Spring. Without a decorator, Spring also starts and stops the locks bean directly, which is harmless.
 */
public final class LocksLifecycle implements SmartLifecycle {

    public static final String BEAN_NAME = "redisLockLifecycle";

    private volatile @Nullable SpringRedisLocks locks;

    /** Receives the bean as soon as it is created. Injection could supply a decorator or a test's replacement. */
    public void setLocks(SpringRedisLocks created) {
        locks = created;
    }

    void onContextStopping() {
        SpringRedisLocks current = locks;
        if (current != null) {
            current.onContextStopping();
        }
    }

    @Override
    public void start() {
        SpringRedisLocks current = locks;
        if (current != null) {
            current.start();
        }
    }

    @Override
    public void stop() {
        SpringRedisLocks current = locks;
        if (current != null) {
            current.stop();
        }
    }

    @Override
    public boolean isRunning() {
        SpringRedisLocks current = locks;
        return current != null && current.isRunning();
    }

    @Override
    public int getPhase() {
        SpringRedisLocks current = locks;
        return current == null ? 0 : current.getPhase();
    }
}
