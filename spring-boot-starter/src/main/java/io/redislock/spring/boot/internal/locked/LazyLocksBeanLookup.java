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
 * Looks up the {@link ReactiveRedisLocks} bean when a {@code @Locked} method is first called, and makes sure that no
 * event loop has to create that bean.
 *
 * <p>Injecting the bean earlier could cause a dependency cycle: it depends on the {@code LockListener} beans, and a
 * listener may depend on a bean with {@code @Locked} methods. So a call during startup may find that the locks bean
 * does not exist yet. Creating it blocks, to connect to Redis and possibly to acquire Spring's singleton lock. The
 * lookup therefore depends on the calling thread:
 * <ul>
 * <li>The startup thread looks the bean up directly. It is allowed to block, and may already hold the singleton lock.
 * <li>Any other thread may be an event loop. The lookup then runs on {@code boundedElastic()}, and the call waits for
 *     it without blocking.
 * </ul>
 *
 * <p>That wait has a time limit, because it can deadlock. With {@code spring.locking.strict}, the lookup needs the
 * singleton lock. The startup thread may be holding that lock while it waits for the call's result.
 *
 * <p>After startup, the bean exists, and every thread looks it up directly.
 */
final class LazyLocksBeanLookup {

    /**
     * The longest time that a call during startup waits for the locks bean to be created. It is three times Lettuce's
     * default connect timeout, so that an unreachable Redis is reported as a failure to connect before this time is up.
     */
    private static final Duration MAX_WAIT = Duration.ofSeconds(30);

    private final Supplier<ReactiveRedisLocks> beanSupplier;
    /**
     * The lookup of the locks bean on {@code boundedElastic()}. Its {@code cache} operator lets all waiting calls use
     * one lookup, and keeps the cancellation of a call from interrupting the creation of the bean.
     */
    private final Mono<ReactiveRedisLocks> backgroundLookup;
    private volatile @Nullable Thread startupThread = Thread.currentThread();
    private volatile @Nullable ReactiveRedisLocks cachedLocks;

    /**
     * Creates the lookup. The constructor must run on the thread that starts the application, because it records the
     * current thread. Until startup has finished, only that thread may block to create the locks bean.
     */
    LazyLocksBeanLookup(Supplier<ReactiveRedisLocks> beanSupplier) {
        this.beanSupplier = beanSupplier;
        this.backgroundLookup = Mono.defer(() -> Mono.fromSupplier(this::get).subscribeOn(Schedulers.boundedElastic()))
                .cache(locks -> Duration.ZERO, failure -> Duration.ZERO, () -> Duration.ZERO);
    }

    /** Records that Spring has created all singletons, so that any thread may now look up the locks bean directly. */
    void onStartupFinished() {
        startupThread = null;
    }

    /**
     * Returns the locks bean, which is looked up at the first call and then cached. Concurrent first calls may each
     * look it up. Spring's {@code SingletonSupplier} would avoid the duplicate lookups, but is not used because it
     * blocks the waiting threads, which may be event loops.
     */
    ReactiveRedisLocks get() {
        ReactiveRedisLocks locks = cachedLocks;
        if (locks == null) {
            locks = beanSupplier.get();
            cachedLocks = locks;
        }
        return locks;
    }

    /**
     * Delays the subscription to {@code call} until the call can use {@link #get} without blocking an event loop. There
     * is a delay only during startup, while the locks bean is looked up on another thread.
     */
    <T> Mono<T> deferUntilBeanAvailable(Mono<T> call) {
        return startupThread == null ? call
                : Mono.defer(() -> canLookUpOnCurrentThread() ? call
                        : lookUpAsynchronouslyWithTimeout().flatMap(locks -> call));
    }

    /**
     * Delays the subscription to {@code call} until the {@link ReactiveRedisLocks} bean is available. During startup,
     * that bean may not exist yet, and creating it would block the subscribing thread, which may be an event loop.
     * There is no delay after startup, or on the startup thread, which may block.
     */
    <T> Flux<T> deferUntilBeanAvailable(Flux<T> call) {
        return startupThread == null ? call : Flux.defer(() -> canLookUpOnCurrentThread() ? call
                : lookUpAsynchronouslyWithTimeout().flatMapMany(locks -> call));
    }

    private boolean canLookUpOnCurrentThread() {
        Thread starter = startupThread;
        return cachedLocks != null || starter == null || starter == Thread.currentThread();
    }

    private Mono<ReactiveRedisLocks> lookUpAsynchronouslyWithTimeout() {
        return backgroundLookup.timeout(MAX_WAIT, Mono.error(() -> new LocksNotStartedException(
                "A @Locked method was called during the startup, and the ReactiveRedisLocks bean could not be created "
                        + "within " + MAX_WAIT.toSeconds() + " seconds.",
                "Inject ReactiveRedisLocks into the bean that makes the call, so that the locks exist before it.",
                null)));
    }
}
