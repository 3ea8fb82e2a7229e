package io.redislock.reactor.internal.composed;

import io.redislock.LockLoss;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.work.Guard;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import reactor.core.publisher.Mono;

/**
 * The locks of an {@link Ownership} when its work begins. The loss of any of them ends the work. A release does not, so
 * the work may give some of them up early.
 */
final class OwnedLocks implements Guard {

    private final RedisLock emitted;
    private final List<RedisLock> others;
    private final RedisLock all;
    private final boolean finishOnCancel;
    private final Ownership ownership;

    /** @param others includes the grant behind the emitted lock, if that is a decorator's handle */
    OwnedLocks(RedisLock emitted, List<RedisLock> others, boolean finishOnCancel, Ownership ownership) {
        this.emitted = emitted;
        this.others = others;
        this.all = others.isEmpty() ? emitted
                : new CompositeLock(List.of(), Stream.concat(Stream.of(emitted), others.stream()).toList());
        this.finishOnCancel = finishOnCancel;
        this.ownership = ownership;
    }

    /** Throws the error of the call if the work cannot begin. */
    void requireHeld() {
        if (!isAcquired()) {
            throw Objects.<RuntimeException>requireNonNullElseGet(lossError(), () -> new IllegalStateException(
                    "The first argument of RedisLock.usingWhen has emitted a lock that is not held. It must acquire on "
                            + "each subscription: do not cache it, and do not release the lock that it emits"));
        }
    }

    @Override
    public RedisLock handle() {
        return emitted;
    }

    @Override
    public boolean asksToFinishOnCancel() {
        return finishOnCancel;
    }

    /** Ends the ownership at once. The end of the work calls it, and subscribes straight away. */
    @Override
    public Mono<Boolean> release() {
        return ownership.endIfOnly(emitted) ? emitted.release() : ownership.end(emitted);
    }

    @Override
    public boolean isAcquired() {
        for (RedisLock other : others) {
            if (!other.isAcquired() && other.loss().isPresent()) {
                return false;
            }
        }
        return emitted.isAcquired();
    }

    @Override
    public Mono<LockLoss> lost() {
        return all.lost();
    }

    @Override
    public Optional<LockLoss> loss() {
        return all.loss();
    }

    @Override
    public boolean isRevoked() {
        return all.isRevoked();
    }

    @Override
    public String key() {
        return all.key();
    }
}
