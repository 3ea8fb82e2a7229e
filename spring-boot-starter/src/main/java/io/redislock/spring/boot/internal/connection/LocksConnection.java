package io.redislock.spring.boot.internal.connection;

import io.lettuce.core.RedisException;
import io.redislock.Outage;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.store.OutageReporter;
import io.redislock.reactor.internal.time.FailedFeatureRetryBackoff;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.spring.boot.internal.LocksNotStartedException;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.springframework.context.support.DefaultLifecycleProcessor;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.core.SpringProperties;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.util.context.ContextView;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/**
 * Connects the locks, and has the instance that is in use at the moment.
 *
 * <pre>
 *               start()                          stop()
 *   none yet -------------> connected -----------------------> closed ------ start() ------> connected ...
 *      |  Redis is down
 *      |---- fail-fast: start() throws
 *      '---- else: start() returns, and a retry in the background connects
 * </pre>
 *
 * <p>Starting and stopping block; everything else does not.
 */
public final class LocksConnection {

    private static final Duration FIRST_RETRY = Duration.ofMillis(500);
    private static final Duration LONGEST_RETRY = Duration.ofSeconds(10);
    private static final Pattern HUNG_UP = Pattern.compile("Connection (reset|closed)|Broken pipe");

    private final RedisSource redis;
    private final Supplier<ReactiveRedisLocks.Builder> builders;
    private final UnaryOperator<ReactiveRedisLocks> observed;
    private final boolean failFast;
    private final boolean finishMethodsOnCancel;

    /** Of the time before there are locks, which then report their own. */
    private final OutageReporter outages = OutageReporter.forLocks(TimeSource.SYSTEM, key -> this);

    private volatile boolean running;
    private int starts;
    private Disposable retrying = Disposables.disposed();
    private volatile @Nullable ReactiveRedisLocks current;
    private volatile @Nullable Throwable lastFailure;

    /**
     * @param builders makes a builder on the client of the moment, with all settings
     * @param observed wraps the locks that were connected
     * @param failFast whether {@link #start()} throws when Redis cannot be reached
     * @param finishMethodsOnCancel only for the log
     */
    public LocksConnection(RedisSource redis, Supplier<ReactiveRedisLocks.Builder> builders,
            UnaryOperator<ReactiveRedisLocks> observed, boolean failFast, boolean finishMethodsOnCancel) {
        this.redis = redis;
        this.builders = builders;
        this.observed = observed;
        this.failFast = failFast;
        this.finishMethodsOnCancel = finishMethodsOnCancel;
    }

    /** The last locks that were connected, also when they are closed; {@code null} until Redis was reached. */
    @Nullable ReactiveRedisLocks current() {
        return current;
    }

    /** The address of Redis, for messages. */
    String address() {
        return redis.describe();
    }

    /** Why the last attempt to connect failed; {@code null} if none did. */
    @Nullable Throwable lastFailure() {
        return lastFailure;
    }

    Optional<Outage> lastOutage() {
        return Optional.ofNullable(current).flatMap(ReactiveRedisLocks::lastOutage).or(outages::lastOutage);
    }

    boolean isRunning() {
        return running;
    }

    /**
     * Connects, and blocks for it. Does nothing when started already.
     *
     * @throws LocksNotStartedException when the configuration must be corrected, or Redis be started, first
     */
    synchronized void start() {
        if (running) {
            return;
        }
        try {
            connect();
        } catch (RuntimeException | LinkageError failure) {
            awaitClosing(redis.stop()); // Spring does not destroy a bean that it could not initialize
            requireNoLinkageError(failure);
            throw failure;
        }
        running = true;
        starts++;
    }

    private void connect() {
        ReactiveRedisLocks.Builder builder = builders.get();
        try {
            use(builder.build());
        } catch (RedisException unreachable) {
            if (failFast && !isTrainingRun()) {
                throw notReached(unreachable);
            }
            current = null;
            failed(unreachable);
            retrying = connectLater(builder, starts + 1);
        } catch (IllegalArgumentException refused) {
            throw new LocksNotStartedException(
                    "The locks of reactive-redis-lock cannot use the Redis client of this application: "
                            + refused.getMessage() + ".",
                    "Change the client's options, or define a ReactiveRedisLocks bean of your own.", refused);
        }
    }

    private static void requireNoLinkageError(Throwable failure) {
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (cause instanceof LinkageError) {
                throw new LocksNotStartedException("The locks of reactive-redis-lock cannot use this application's "
                        + "version of Lettuce or of its dependencies: " + cause + ".",
                        "They need Lettuce 6.6 to 7.x, and Lettuce 7 needs Netty 4.2. See what your build resolves, "
                                + "with 'mvn dependency:tree' or 'gradle dependencies'. On Netty 4.1, declare "
                                + "io.lettuce:lettuce-core:6.6.0.RELEASE.", failure);
            }
        }
    }

    /** The run that records a CDS or AOT cache ends after the refresh, and usually has no Redis. */
    static boolean isTrainingRun() {
        return DefaultLifecycleProcessor.ON_REFRESH_VALUE.equalsIgnoreCase(
                SpringProperties.getProperty(DefaultLifecycleProcessor.EXIT_PROPERTY_NAME));
    }

    /** Closes the locks, and blocks for it, for their drain and close timeouts at most. They may be started again. */
    void stop(ContextView closer) {
        ReactiveRedisLocks locks = halt();
        if (locks != null) {
            awaitClosing(locks.close().contextWrite(closer).toFuture());
        }
        awaitClosing(redis.stop());
    }

    /**
     * The wait is timed because Spring's shutdown hook interrupts a startup thread that waits without a timeout, and
     * lets the JVM exit if that thread goes on waiting. It uses a latch because a thread of the common pool that waits
     * for a future runs other tasks meanwhile.
     */
    private static void awaitClosing(CompletableFuture<?> closing) {
        CountDownLatch closed = new CountDownLatch(1);
        closing.whenComplete((none, failure) -> {
            if (failure != null) {
                LOG.warn("The connection of the locks could not be closed", failure);
            }
            closed.countDown();
        });
        boolean interrupted = false;
        while (closed.getCount() > 0) {
            try {
                closed.await(1, TimeUnit.MINUTES); // The drain and close timeouts limit the whole wait.
            } catch (InterruptedException interrupt) {
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    /** Ends retrying until the next start. Returns the locks, which the caller must close; {@code null} for none. */
    synchronized @Nullable ReactiveRedisLocks halt() {
        running = false;
        retrying.dispose();
        return current;
    }

    private Disposable connectLater(ReactiveRedisLocks.Builder builder, int start) {
        // Without locks, the threads could end between two tries, and one that cannot start again would end the tries.
        Disposable threads = TimeSource.SYSTEM.applicationCodeExecutor().retainThreads();
        return builder.connect()
                .doOnNext(locks -> connected(locks, start)) // before retryWhen, which can drop it on a cancel
                .doOnError(this::failed)
                .retryWhen(new FailedFeatureRetryBackoff(TimeSource.SYSTEM, FIRST_RETRY, LONGEST_RETRY).asRetrySpec())
                .doFinally(end -> threads.dispose())
                .subscribe();
    }

    private void failed(Throwable failure) {
        lastFailure = failure;
        outages.onConnectFailure("Redis at " + address() + " cannot be reached: " + reason(failure)
                + ". Trying again in the background");
    }

    private synchronized void connected(ReactiveRedisLocks locks, int start) {
        if (!running || start != starts) {
            locks.close().subscribe();
            return;
        }
        use(locks);
    }

    /** The answer to the query comes after that to what makes Redis wake callers, so the log tells whether it does. */
    private void use(ReactiveRedisLocks locks) {
        current = observed.apply(locks);
        lastFailure = null;
        outages.onConnected();
        locks.query(HealthQuestion.KEY).subscribe(value -> { }, failure -> { },
                () -> LOG.info("Locks are ready on Redis at {}: {}, finish-methods-on-cancel={}", address(),
                        locks.toString(), finishMethodsOnCancel));
    }

    private LocksNotStartedException notReached(RedisException unreachable) {
        return new LocksNotStartedException(
                "The locks of reactive-redis-lock could not connect to Redis at " + address() + ": "
                        + reason(unreachable) + ".",
                "Start that Redis, or correct the address and the credentials in " + redis.settings() + ". For tests "
                        + "without Redis, add reactive-redis-lock-test, and set redislock.in-memory=true in "
                        + "src/test/resources/config/application.properties. To let the application start without "
                        + "Redis, with locks unavailable until it is reached, set redislock.fail-fast=false.",
                unreachable);
    }

    /** The message of the root cause, without a full stop. A TLS port hangs up on a client that sends plain text. */
    private static String reason(Throwable failure) {
        Throwable root = NestedExceptionUtils.getMostSpecificCause(failure);
        String message = (root.getMessage() == null ? root.toString() : root.getMessage()).strip();
        return (message.endsWith(".") ? message.substring(0, message.length() - 1) : message)
                + (HUNG_UP.matcher(message).find() ? ". If that port expects TLS, begin the URL with rediss://, or "
                        + "set spring.data.redis.ssl.enabled=true beside a host and a port" : "");
    }
}
