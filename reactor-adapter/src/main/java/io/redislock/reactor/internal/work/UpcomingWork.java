package io.redislock.reactor.internal.work;

import org.jspecify.annotations.Nullable;
import reactor.core.scheduler.Scheduler;

/** A call's scope, as seen by its acquisition. */
public interface UpcomingWork {

    /** The engine calls this before it requests each key. A mocked {@code ReactiveRedisLocks} never does. */
    void setClockAndShutdownCheck(EngineClockAndStatus services, boolean nestedCall);

    /**
     * Records a lock that was granted for this work, so that a nested call can reenter it. The engine calls this
     * method, because only the original handle offers internal operations such as reentry. If the application decorates
     * {@code ReactiveRedisLocks}, {@code withLock} may receive a wrapper instead.
     */
    void addGrant(UndecoratedGrantedLock grant, @Nullable Scheduler configured);
}
