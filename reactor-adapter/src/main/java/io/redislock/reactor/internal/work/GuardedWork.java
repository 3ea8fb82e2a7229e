package io.redislock.reactor.internal.work;

import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.reactor.LockCallable;
import io.redislock.reactor.RedisLock;
import java.util.Objects;
import java.util.function.Function;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * Work between an acquisition and its release: {@code usingWhen} for a resource that can be lost, and whose release
 * waits for the {@link WorkScope}. The work is not called when the lease is over before it could begin.
 *
 * <pre>
 *   work  --1--2--3------|         lost  ------------      --1--2--3-----|
 *   work  --1--2-- cancelled       lost  -------EXPIRED    --1--2--------LockLostException
 *   work  --1--X                   lost  ------------      --1--X
 * </pre>
 */
public final class GuardedWork {

    private GuardedWork() {
    }

    /** See {@link GuardedWorkOperator#toFlux}. */
    public static <T> Flux<T> many(Mono<RedisLock> acquisition, LockOptions options,
            Function<? super RedisLock, ? extends Publisher<? extends T>> work) {
        Objects.requireNonNull(work, "work");
        return new GuardedWorkOperator<RedisLock, T>(acquisition, SingleLockGuard::new, options, work).toFlux();
    }

    /** See {@link GuardedWorkOperator#toMono}. */
    public static <T> Mono<T> one(Mono<RedisLock> acquisition, LockOptions options,
            Function<? super RedisLock, ? extends Mono<? extends T>> work) {
        Objects.requireNonNull(work, "work");
        return new GuardedWorkOperator<RedisLock, T>(acquisition, SingleLockGuard::new, options, work).toMono();
    }

    /** As {@link #one}, for a function that blocks. */
    public static <T> Mono<T> blocking(Mono<RedisLock> acquisition, LockOptions options,
            LockCallable<? extends T> work) {
        Objects.requireNonNull(work, "work");
        Mono<RedisLock> marked = Mono.deferContextual(context -> {
            Objects.requireNonNull(CallContext.of(context).acquiringScope(), "around work").markAsBlockingFunction();
            return acquisition;
        });
        return one(marked, options,
                lock -> Mono.<T>create(sink -> new BlockingWorkRunner<>(lock, work, sink).start()));
    }

    /** Logs an error that has no caller left to go to. */
    public static void logUnawaited(RedisLock lock, Throwable failure) {
        WorkSubscriber.logFailureAfterCancel(lock.key(), failure);
    }
}
