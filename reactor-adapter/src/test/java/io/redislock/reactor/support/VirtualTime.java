package io.redislock.reactor.support;

import reactor.core.scheduler.Schedulers;
import reactor.test.scheduler.VirtualTimeScheduler;

/**
 * Virtual time that earlier tests cannot disturb. Their real timers would schedule further tasks on it, and any thread
 * that does so may end up moving the clock, while the test runs on as if the time had passed.
 */
public final class VirtualTime {

    private VirtualTime() {
    }

    /** Cancels all real timers, and replaces Reactor's schedulers until {@link VirtualTimeScheduler#reset()}. */
    public static VirtualTimeScheduler install() {
        if (!VirtualTimeScheduler.isFactoryEnabled()) {
            Schedulers.shutdownNow();
        }
        return VirtualTimeScheduler.getOrSet();
    }
}
