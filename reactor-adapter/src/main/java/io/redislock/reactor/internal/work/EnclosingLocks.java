package io.redislock.reactor.internal.work;

import io.redislock.internal.protocol.LockKey;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** A call's scope, as seen by a nested call or an owner that looks for the locks around it. */
public interface EnclosingLocks {

    @Nullable EnclosingLocks outer();

    boolean isLeaderTerm();

    List<UndecoratedGrantedLock> ownGrants();

    /** Searches this scope and the outer scopes that are still running, innermost first. */
    List<UndecoratedGrantedLock> findGrantsForKey(LockKey key);

    /** Counts this call and the enclosing ones whose work is running, if they have joined a lease. */
    int countReentrantCalls();

    /** Returns the locks under which work is still running, innermost first. */
    List<LockProtectingWork> ownAndEnclosingLocks();
}
