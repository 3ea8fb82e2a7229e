package io.redislock.spring.boot;

import io.redislock.internal.lease.NamedExpiry;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.function.BiFunction;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;
import org.springframework.boot.context.properties.source.InvalidConfigurationPropertyValueException;
import reactor.core.scheduler.Schedulers;

/**
 * The properties under {@code redislock}. Those that are not set have the library's defaults. For editors these are
 * repeated in {@code additional-spring-configuration-metadata.json}, and a test compares the two.
 *
 * @param enabled Whether there is a ReactiveRedisLocks bean. If false, Locked methods run without a lock.
 * @param inMemory Whether the locks are InMemoryLocks, which do not exclude other processes. For tests only.
 * @param failFast Whether the application fails to start when Redis cannot be reached. Otherwise it starts, and locks
 * are unavailable until Redis is reached.
 * @param problemDetails Whether WebFlux answers the errors of locks with problem details.
 * @param blockingWork Whether work under locks may block its thread: it then starts on Schedulers.boundedElastic().
 * @param keyPrefix Put before every key on the server. Required if the locks use the server of Spring Data Redis,
 * but may be empty.
 * @param instanceName Name under which other instances see this one as a holder. Unless set, application@host:pid.
 * @param revokeEndpoint Whether DELETE on the redislocks endpoint revokes a lock that this instance holds.
 * @param observeCommands Whether the Redis commands of locks are observed, where Lettuce observes commands.
 * @param closeTimeout How long shutdown waits for cancelled work to end and its locks to be released, after the drain
 * timeout. To let running work finish, set drain-timeout instead.
 * @param drainTimeout How long running work may finish at shutdown before it is cancelled. Unless set, the
 * await-termination period of Spring's tasks, or else 20 seconds from the start of the shutdown (5 for a stream),
 * capped by the timeout of a shutdown phase.
 * @param maxPending How many calls may wait for a lock or for Redis. Unless set, it follows the room in the heap.
 * @param name Name of locks in metrics: the value of their tag "lock".
 * @param expiry How long a key lives on the server unless it is extended or released.
 * @param maxRetries How often a busy lock is asked for again. Unbounded unless set.
 * @param retryDelay First delay between attempts. Delays double.
 * @param maxRetryDelay Cap of the doubling.
 * @param jitter Share of a delay, from 0 to 1, by which it is moved at random.
 * @param waitAtMost Bound on the whole wait for a busy lock. None where max-retries is set, unless set too.
 * @param commandTimeout How long Redis may take to answer one command. Never more than the expiry.
 * @param autoRenew Maximum hold, after which work is cancelled; not the renewal interval. Unless set, one hour, and
 * no renewal for an acquire that names an expiry.
 * @param finishOnCancel Whether work that has begun runs to its end under the lock when its caller cancels.
 * @param finishMethodsOnCancel Whether annotated methods with at most one result run to their end under the lock when
 * their caller cancels. Streams and calls on the locks bean are not affected.
 * @param replicas How many replicas must acknowledge an acquisition or a renewal.
 * @param connectedReplicas Whether all connected replicas, if there are any, must acknowledge an acquisition or a
 * renewal. An alternative to replicas.
 * @param fenced Whether each acquisition mints a fencing token.
 * @param fencingRetention How long the last fencing token of a key is kept, at least.
 * @param singleFlightCaches Names of the caches whose entries one instance at a time loads, or "*" for all but
 * in-process ones.
 * @param singleFlightExpiry How long the lock for loading a cache entry outlives an instance that has crashed.
 * @param singleFlightWait How long a caller waits for another to load a cache entry, before it loads it itself.
 * A load loses its lock after that time, or after the expiry if that is longer.
 */
@ConfigurationProperties("redislock")
record RedisLockProperties(
        @DefaultValue("true") boolean enabled,
        @DefaultValue("false") boolean inMemory,
        @DefaultValue("true") boolean failFast,
        @DefaultValue("true") boolean problemDetails,
        @DefaultValue("false") boolean blockingWork,
        @Nullable String keyPrefix,
        @Nullable String instanceName,
        @DefaultValue("false") boolean revokeEndpoint,
        @DefaultValue("true") boolean observeCommands,
        @Nullable Duration closeTimeout,
        @Nullable Duration drainTimeout,
        @Nullable Integer maxPending,
        @Nullable String name,
        @Nullable Duration expiry,
        @Nullable Long maxRetries,
        @Nullable Duration retryDelay,
        @Nullable Duration maxRetryDelay,
        @Nullable Double jitter,
        @Nullable Duration waitAtMost,
        @Nullable Duration commandTimeout,
        @Nullable Duration autoRenew,
        @DefaultValue("false") boolean finishOnCancel,
        @DefaultValue("false") boolean finishMethodsOnCancel,
        @Nullable Integer replicas,
        @DefaultValue("false") boolean connectedReplicas,
        @DefaultValue("false") boolean fenced,
        @Nullable Duration fencingRetention,
        @Nullable List<String> singleFlightCaches,
        @DefaultValue("5s") Duration singleFlightExpiry,
        @DefaultValue("1m") Duration singleFlightWait) {

    /**
     * Sets all of it on a builder.
     *
     * @throws InvalidConfigurationPropertyValueException for a value that the library refuses; names the property
     */
    void applyTo(ReactiveRedisLocks.Builder builder) {
        with(builder, "key-prefix", keyPrefix, ReactiveRedisLocks.Builder::keyPrefix);
        with(builder, "instance-name", instanceName, ReactiveRedisLocks.Builder::instanceName);
        with(builder, "close-timeout", closeTimeout, ReactiveRedisLocks.Builder::closeTimeout);
        with(builder, "max-pending", maxPending, ReactiveRedisLocks.Builder::maxPending);
        with(builder, "drain-timeout", drainTimeout, ReactiveRedisLocks.Builder::drainTimeout);
        with(builder, "fencing-retention", fencingRetention, ReactiveRedisLocks.Builder::fencingRetention);
        if (blockingWork) {
            builder.scheduler(Schedulers.boundedElastic());
        }
        builder.defaults(lockOptions());
        cacheOptions(); // refuses bad values at the start
    }

    /** Not from the defaults: the lock only saves work, so it needs no replicas or token, and waits differently. */
    LockOptions cacheOptions() {
        LockOptions options = LockOptions.defaults().name("cache");
        options = with(options, "command-timeout", commandTimeout, LockOptions::commandTimeout);
        options = with(options, "single-flight-expiry", singleFlightExpiry, LockOptions::expiry);
        options = with(options, "single-flight-wait", singleFlightWait, LockOptions::waitAtMost);
        // A load that outlasts the wait may hang, and must not keep its entry from later callers.
        return options.autoRenew(Collections.max(List.of(singleFlightWait, singleFlightExpiry)));
    }

    /**
     * The options of calls without options of their own.
     *
     * @throws InvalidConfigurationPropertyValueException for a value that the library refuses; names the property
     */
    LockOptions lockOptions() {
        LockOptions options = LockOptions.defaults();
        options = with(options, "name", name, LockOptions::name);
        options = with(options, "expiry", expiry, LockOptions::expiry);
        options = with(options, "max-retry-delay", maxRetryDelay, LockOptions::maxRetryDelay);
        options = with(options, "jitter", jitter, LockOptions::jitter);
        options = with(options, "wait-at-most", waitAtMost, LockOptions::waitAtMost);
        options = with(options, "command-timeout", commandTimeout, LockOptions::commandTimeout);
        options = with(options, "auto-renew", autoRenew, LockOptions::autoRenew);
        options = with(options, "replicas", replicas, LockOptions::replicas);
        if (connectedReplicas && options.replicas() > 0) {
            throw new InvalidConfigurationPropertyValueException("redislock.connected-replicas", true,
                    "it cannot be combined with redislock.replicas: set only one of them");
        }
        options = connectedReplicas ? options.connectedReplicas() : options;
        // One option has both values, so each is set together with the current value of the other.
        options = with(options, "max-retries", maxRetries, (so, retries) -> so.retry(retries, so.retryDelay()));
        options = with(options, "retry-delay", retryDelay, (so, delay) -> so.retry(so.maxRetries(), delay));
        options = finishOnCancel ? options.finishOnCancel() : options;
        return NamedExpiry.asDefaults(fenced ? options.fenced() : options);
    }

    private static <S, T> S with(S soFar, String property, @Nullable T value, BiFunction<S, T, S> setter) {
        if (value == null) {
            return soFar;
        }
        try {
            return setter.apply(soFar, value);
        } catch (IllegalArgumentException refused) {
            throw new InvalidConfigurationPropertyValueException("redislock." + property, value,
                    String.valueOf(refused.getMessage()));
        }
    }
}
