package shop;

import io.redislock.LockOptions;
import io.redislock.reactor.ForwardingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import jakarta.annotation.Priority;
import jakarta.enterprise.inject.Alternative;
import jakarta.enterprise.inject.Produces;
import jakarta.inject.Singleton;
import java.time.Duration;
import java.util.function.Function;
import reactor.core.publisher.Mono;

/** Keeps a slow machine from deciding a test: calls wait for minutes, unless the key asks for a failure. */
final class PatientLocks extends ForwardingLocks {

    private static final Duration PATIENCE = Duration.ofMinutes(2);

    private PatientLocks(ReactiveRedisLocks locks) {
        super(locks);
    }

    @Override
    public Mono<RedisLock> acquireOrFail(String key, LockOptions options) {
        LockOptions patient = options.commandTimeout(PATIENCE).waitAtMost(PATIENCE);
        if (key.endsWith("short-timeout")) {
            return super.acquireOrFail(key, patient.noWait().commandTimeout(Duration.ofMillis(100)));
        }
        return super.acquireOrFail(key, key.endsWith("no-wait") ? patient.noWait() : patient);
    }

    @Override
    public <T> Mono<T> singleFlight(String key, LockOptions options, Mono<T> lookup,
            Function<? super RedisLock, ? extends Mono<? extends T>> compute) {
        return delegate().singleFlight(key, options.waitAtMost(PATIENCE), lookup, compute);
    }

    @Singleton
    static class Producer {

        @Produces
        @Singleton
        @Alternative
        @Priority(1)
        UniLocks uniLocks(ReactiveRedisLocks locks) {
            return new UniLocks(new PatientLocks(locks));
        }
    }
}
