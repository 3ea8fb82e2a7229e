package io.redislock.spring.boot.advice;

import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;

import io.redislock.reactor.RedisLock;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;
import org.springframework.transaction.reactive.TransactionContext;
import org.springframework.transaction.reactive.TransactionSynchronization;
import org.springframework.transaction.reactive.TransactionSynchronizationManager;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.ContextView;

/** The body of a locked method. Records whenever it finds itself outside its lock or its transaction. */
final class WitnessedBody {

    public final String key = UUID.randomUUID().toString();
    final AtomicInteger calls = new AtomicInteger();
    final Sinks.Empty<Void> started = Sinks.empty();

    private final Set<String> violations = ConcurrentHashMap.newKeySet();
    private final AtomicInteger unfinished = new AtomicInteger();
    private final ReactiveStringRedisTemplate redis;
    private final boolean transactional;
    private final Mono<String> result;

    WitnessedBody(ReactiveStringRedisTemplate redis, boolean transactional, Mono<String> result) {
        this.redis = redis;
        this.transactional = transactional;
        this.result = result;
    }

    Mono<String> call() {
        calls.incrementAndGet();
        return Mono.deferContextual(context -> {
            Optional<RedisLock> lock = RedisLock.current(context);
            if (transactional) {
                watchTransaction(context);
            }
            Mono<String> work = redis.opsForValue().get(key).defaultIfEmpty("").flatMap(owner -> {
                check(lock.filter(own -> own.value().equals(owner)).isPresent(), "ran without owning the key");
                started.tryEmitEmpty();
                return result;
            });
            return Mono.using(() -> begin("the body", context), end -> work, Runnable::run);
        });
    }

    /** Begins something that must end before the release. Returns what to run at its end. */
    Runnable begin(String what, ContextView context) {
        Optional<RedisLock> lock = RedisLock.current(context);
        unfinished.incrementAndGet();
        return () -> {
            check(lock.filter(RedisLock::isAcquired).isPresent(), what + " ended outside the lock");
            unfinished.decrementAndGet();
        };
    }

    /** To be asked once the key is released. */
    Set<String> violations() {
        check(unfinished.get() == 0, "still runs after the release");
        return violations;
    }

    void check(boolean holds, String otherwise) {
        if (!holds) {
            violations.add(otherwise);
        }
    }

    void checkTransaction(ContextView context) {
        check(!transactional || transaction(context).isPresent(), "ran outside its transaction");
    }

    private void watchTransaction(ContextView context) {
        checkTransaction(context);
        transaction(context).ifPresent(transaction -> {
            Runnable end = begin("the transaction", context);
            transaction.registerSynchronization(new TransactionSynchronization() {
                @Override
                public Mono<Void> afterCompletion(int status) {
                    return Mono.fromRunnable(end);
                }
            });
        });
    }

    private static Optional<TransactionSynchronizationManager> transaction(ContextView context) {
        return context.<TransactionContext>getOrEmpty(TransactionContext.class)
                .map(TransactionSynchronizationManager::new)
                .filter(TransactionSynchronizationManager::isActualTransactionActive);
    }
}
