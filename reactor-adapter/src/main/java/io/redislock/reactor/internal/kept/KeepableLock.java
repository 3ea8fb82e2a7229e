package io.redislock.reactor.internal.kept;

import io.redislock.LockOptions;
import io.redislock.reactor.internal.time.HoldLimit;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.UndecoratedGrantedLock;
import java.time.Duration;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/** A handle that gives its turns back when it is released, and whose lease an owner can keep. */
public interface KeepableLock extends UndecoratedGrantedLock {

    void addTurn(Turn turn);

    /** Like {@link #join}, but the new handle shares only the chosen turns. */
    @Nullable KeepableLock joinAsOwner(Predicate<Turn> shared, ContextView owner);

    TimeSource time();

    /** Returns how much longer this handle's call may hold the lease. */
    Duration timeLeftOfCall();

    /** Applies a limit on the lease's hold time, until the result is disposed of. */
    Disposable addLimit(HoldLimit limit);

    /** Gives a later call a handle with its own terms. Is empty if this handle has been released. */
    Mono<KeepableLock> joinOnTerms(LockOptions terms, ContextView acquisition);
}
