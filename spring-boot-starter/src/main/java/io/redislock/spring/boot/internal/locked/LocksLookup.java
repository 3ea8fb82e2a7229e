package io.redislock.spring.boot.internal.locked;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import java.time.Duration;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/**
 * Finds the locks bean for the locked methods, at their first call.
 *
 * <p>It cannot be created along with their beans, because a {@code LockListener} may inject one of those, and that
 * would be a cycle. So a call that is made while the application starts can be the one that creates the locks. That
 * blocks, to connect and possibly to get Spring's lock on its singletons:
 * <ul>
 * <li>The thread that starts the application may block, and may hold that lock. It asks for the bean directly.
 * <li>Any other thread may be an event loop, so its call waits for a lookup on {@code boundedElastic()}. That wait is
 *     bounded, because under {@code spring.locking.strict} the starting thread keeps Spring's lock even while it waits
 *     for this very call.
 * </ul>
 * After the startup, the bean exists, and every thread asks directly.
 */
final class LocksLookup {

    /** Three times Lettuce's default connect timeout, so that an unreachable Redis is reported as such. */
    private static final Duration LONGEST_WAIT = Duration.ofSeconds(30);

    private final Supplier<ReactiveRedisLocks> bean;
    /** Shared by the waiting calls. The cache also keeps their cancels from interrupting the creation of a bean. */
    private final Mono<ReactiveRedisLocks> inBackground;
    private volatile @Nullable Thread starting = Thread.currentThread();
    private volatile @Nullable ReactiveRedisLocks found;

    /** To be created by the thread that starts the application. */
    LocksLookup(Supplier<ReactiveRedisLocks> bean) {
        this.bean = bean;
        this.inBackground = Mono.defer(() -> Mono.fromSupplier(this::get).subscribeOn(Schedulers.boundedElastic()))
                .cache(locks -> Duration.ZERO, failure -> Duration.ZERO, () -> Duration.ZERO);
    }

    /** All singletons exist. */
    void started() {
        starting = null;
    }

    /** First calls that race may each ask. Spring's {@code SingletonSupplier} would park their event loops. */
    ReactiveRedisLocks get() {
        ReactiveRedisLocks locks = found;
        if (locks == null) {
            locks = bean.get();
            found = locks;
        }
        return locks;
    }

    /** Subscribes to the call once it can use {@link #get} without blocking a thread that must not. */
    <T> Mono<T> before(Mono<T> call) {
        return starting == null ? call : Mono.defer(() -> mayAskHere() ? call : awaited().flatMap(locks -> call));
    }

    /** As {@link #before(Mono)}. */
    <T> Flux<T> before(Flux<T> call) {
        return starting == null ? call : Flux.defer(() -> mayAskHere() ? call : awaited().flatMapMany(locks -> call));
    }

    private boolean mayAskHere() {
        Thread starter = starting;
        return found != null || starter == null || starter == Thread.currentThread();
    }

    private Mono<ReactiveRedisLocks> awaited() {
        return inBackground.timeout(LONGEST_WAIT, Mono.error(() -> new LocksNotStartedException(
                "A @Locked method was called during the startup, and the ReactiveRedisLocks bean could not be created "
                        + "within " + LONGEST_WAIT.toSeconds() + " seconds.",
                "Inject ReactiveRedisLocks into the bean that makes the call, so that the locks exist before it.",
                null)));
    }
}
