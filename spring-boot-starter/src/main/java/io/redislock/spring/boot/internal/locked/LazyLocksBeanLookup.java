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
 * listener may depend on a bean with {@code @Locked} methods. So a call during startup may have to create the bean,
 * which blocks to connect to Redis, and possibly to acquire Spring's singleton lock. The startup thread does so
 * directly, because it is allowed to block, and may already hold that lock. Any other thread may be an event loop, so
 * its call waits for a lookup on {@code boundedElastic()}. After startup, the bean exists, and every thread looks it up
 * directly.
 *
 * <p>The wait has a time limit, because it can deadlock. With {@code spring.locking.strict}, the lookup needs the
 * singleton lock, which the startup thread may be holding while it waits for the call's result.
 */
final class LazyLocksBeanLookup {

    /**
     * This is three times Lettuce's default connect timeout, so that an unreachable Redis is first reported as a
     * failure to connect.
     */
    private static final Duration MAX_WAIT = Duration.ofSeconds(30);

    private final Supplier<ReactiveRedisLocks> beanSupplier;
    /**
     * The {@code cache} operator lets concurrent calls share one lookup, and keeps the cancellation of a call from
     * interrupting the creation of the bean.
     */
    private final Mono<ReactiveRedisLocks> backgroundLookup;
    private volatile @Nullable Thread startupThread = Thread.currentThread();
    private volatile @Nullable ReactiveRedisLocks cachedLocks;

    /** Must run on the thread that starts the application. */
    LazyLocksBeanLookup(Supplier<ReactiveRedisLocks> beanSupplier) {
        this.beanSupplier = beanSupplier;
        this.backgroundLookup = Mono.defer(() -> Mono.fromSupplier(this::get).subscribeOn(Schedulers.boundedElastic()))
                .cache(locks -> Duration.ZERO, failure -> Duration.ZERO, () -> Duration.ZERO);
    }

    void onStartupFinished() {
        startupThread = null;
    }

    /**
     * Concurrent first calls may each look the bean up. Spring's {@code SingletonSupplier} would avoid that, but it
     * blocks the other threads, which may be event loops.
     */
    ReactiveRedisLocks get() {
        ReactiveRedisLocks locks = cachedLocks;
        if (locks == null) {
            locks = beanSupplier.get();
            cachedLocks = locks;
        }
        return locks;
    }

    /** Delays the subscription to {@code call} until it can use {@link #get} without blocking an event loop. */
    <T> Mono<T> deferUntilBeanAvailable(Mono<T> call) {
        return startupThread == null ? call
                : Mono.defer(() -> canLookUpOnCurrentThread() ? call
                        : lookUpInBackground().flatMap(locks -> call));
    }

    <T> Flux<T> deferUntilBeanAvailable(Flux<T> call) {
        return startupThread == null ? call : Flux.defer(() -> canLookUpOnCurrentThread() ? call
                : lookUpInBackground().flatMapMany(locks -> call));
    }

    private boolean canLookUpOnCurrentThread() {
        Thread starter = startupThread;
        return cachedLocks != null || starter == null || starter == Thread.currentThread();
    }

    private Mono<ReactiveRedisLocks> lookUpInBackground() {
        return backgroundLookup.materialize().timeout(MAX_WAIT, Mono.error(() -> new LocksNotStartedException(
                "A @Locked method was called during the startup, and the ReactiveRedisLocks bean could not be created "
                        + "within " + MAX_WAIT.toSeconds() + " seconds.",
                "Inject ReactiveRedisLocks into the bean that makes the call, so that the locks exist before it.",
                null))).dematerialize();
    }
}
