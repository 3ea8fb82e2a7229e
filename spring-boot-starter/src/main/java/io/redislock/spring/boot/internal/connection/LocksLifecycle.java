package io.redislock.spring.boot.internal.connection;

import java.util.Optional;
import org.springframework.context.SmartLifecycle;

/**
 * Starts and stops the locks bean even if a post-processor wraps it in a decorator, which hides its lifecycle methods
 * from Spring. Without a decorator, Spring also starts and stops the locks bean directly, which is harmless.
 */
public final class LocksLifecycle implements SmartLifecycle {

    public static final String BEAN_NAME = "redisLockLifecycle";

    private volatile Optional<SpringRedisLocks> locks = Optional.empty();

    /** Receives the bean as soon as it is created. Injection could supply a decorator or a test's replacement. */
    public void setLocks(SpringRedisLocks created) {
        locks = Optional.of(created);
    }

    void onContextStopping() {
        locks.ifPresent(SpringRedisLocks::onContextStopping);
    }

    @Override
    public void start() {
        locks.ifPresent(SpringRedisLocks::start);
    }

    @Override
    public void stop() {
        locks.ifPresent(SpringRedisLocks::stop);
    }

    @Override
    public boolean isRunning() {
        return locks.filter(SpringRedisLocks::isRunning).isPresent();
    }

    @Override
    public int getPhase() {
        return locks.map(SpringRedisLocks::getPhase).orElse(0);
    }
}
