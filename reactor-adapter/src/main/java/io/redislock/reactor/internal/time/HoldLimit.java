package io.redislock.reactor.internal.time;

import io.redislock.LockLoss;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** How long one holder may keep a lease that several share. The lease's timer asks it, so it may grow unannounced. */
public interface HoldLimit {

    /** Zero or less means that the limit is reached. Must take no monitor that is held around a lease's methods. */
    Duration remaining();

    /** Returns why the lease is lost, or {@code null} if the holder has given it up or got more time instead. */
    @Nullable LockLoss onReached();
}
