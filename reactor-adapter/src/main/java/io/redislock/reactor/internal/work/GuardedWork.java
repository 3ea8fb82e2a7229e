package io.redislock.reactor.internal.work;

import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.LockCallable;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.time.Log;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Operators;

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

    private static final Log LOG = Log.of(RedisLock.class);

    private GuardedWork() {
    }

    /** Emits the values of the work as they come, and its end after the release. */
    public static <T> Flux<T> many(Mono<RedisLock> acquisition, LockOptions options,
            Function<? super RedisLock, ? extends Publisher<? extends T>> work) {
        Objects.requireNonNull(work, "work");
        return new AssembledFlux<T>() {
            @Override
            public void subscribe(CoreSubscriber<? super T> actual) {
                // Serialized, because a loss can come while a value is emitted.
                new WorkSubscriber<T>(Operators.serialize(actual), work, false, options).start(acquisition);
            }
        }.assembled();
    }

    /** Emits the value after the release. A value that comes after the loss is replaced by the error. */
    public static <T> Mono<T> one(Mono<RedisLock> acquisition, LockOptions options,
            Function<? super RedisLock, ? extends Mono<? extends T>> work) {
        Objects.requireNonNull(work, "work");
        return new AssembledMono<T>() {
            @Override
            public void subscribe(CoreSubscriber<? super T> actual) {
                new WorkSubscriber<T>(actual, work, true, options).start(acquisition);
            }
        }.assembled();
    }

    /** As {@link #one}, for a function that blocks. */
    public static <T> Mono<T> blocking(Mono<RedisLock> acquisition, LockOptions options,
            LockCallable<? extends T> work) {
        Objects.requireNonNull(work, "work");
        return one(acquisition, options, lock -> Mono.<T>create(sink -> new BlockingCall<>(lock, work, sink).start()));
    }

    /**
     * The error for work that did not fail by itself; {@code null} unless the lock was lost. Asked after the release,
     * which may find that the key was gone or another owner's before its time.
     */
    public static @Nullable LockLostException lossOf(RedisLock lock) {
        return lock.loss().map(loss -> new LockLostException(lock.key(), loss, lock.isRevoked())).orElse(null);
    }

    /** Logs an error that has no caller left to go to. */
    public static void logUnawaited(RedisLock lock, Throwable failure) {
        LOG.warn("The work under the lock " + WireText.shown(lock.key()) + " failed after its call was cancelled",
                failure);
    }
}
