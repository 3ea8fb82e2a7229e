package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.Locked;
import java.time.Duration;
import java.util.UUID;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import org.reactivestreams.Publisher;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Configuration;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** An application with locked and transactional methods that run whatever work a test passes in. */
public abstract class TransactionFixture {

    static final String KEY = "account";

    final String prefix = UUID.randomUUID() + ":";
    final SteppedTransactions steps = new SteppedTransactions();
    final Mono<Void> work = steps.step("work");

    ApplicationContextRunner runner() {
        return runner(DefaultOrder.class);
    }

    ApplicationContextRunner runner(Class<?> transactions) {
        return Contexts.on(RedisServer.shared())
                .withPropertyValues("redislock.key-prefix=" + prefix, "redislock.wait-at-most=1m")
                .withUserConfiguration(transactions)
                .withBean(SteppedTransactions.class, () -> steps)
                .withBean(Accounts.class);
    }

    void cancelDuring(String step, Publisher<?> call) {
        steps.pause(step);
        Disposable caller = Flux.from(call).subscribe();
        steps.awaitStart(step);
        caller.dispose();
    }

    /** Checks that the lock is busy while a paused step is under way, then lets the step finish. */
    void assertHeldDuring(String step, ConfigurableApplicationContext context) {
        steps.awaitStart(step);
        ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
        assertThat(locks.acquire(KEY, locks.defaults().waitAtMost(Duration.ofMillis(30))).block(Await.PATIENCE))
                .as("a second holder during " + step).isNull();
        steps.resume(step);
    }

    @Configuration(proxyBeanMethods = false)
    @EnableTransactionManagement
    public static class DefaultOrder {
    }

    static class Accounts {

        @Locked("'account'")
        public <T> Mono<T> locked(Mono<T> work) {
            return work;
        }

        @Locked("'account'")
        @Transactional
        public <T> Mono<T> lockedTransaction(Mono<T> work) {
            return work;
        }

        @Locked("'account'")
        @Transactional
        public <T> Flux<T> lockedStream(Flux<T> work) {
            return work;
        }

        @Locked("'account'")
        @Transactional(noRollbackFor = Throwable.class)
        public <T> Mono<T> neverRolledBack(Mono<T> work) {
            return work;
        }

        @Locked(keys = {"'ledger'", "'account'"})
        @Transactional
        public <T> Mono<T> twoKeys(Mono<T> work) {
            return work;
        }

        @Locked(value = "'account'", readLock = true)
        @Transactional
        public <T> Mono<T> reading(Mono<T> work) {
            return work;
        }

        @Locked(value = "#key", reentrant = true)
        @Transactional
        public <T> Mono<T> reentrant(String key, Mono<T> work) {
            return work;
        }

        @Transactional
        public <T> Mono<T> required(Mono<T> work) {
            return work;
        }

        @Transactional(propagation = Propagation.REQUIRES_NEW)
        public <T> Mono<T> requiresNew(Mono<T> work) {
            return work;
        }

        @Transactional(propagation = Propagation.NESTED)
        public <T> Mono<T> nested(Mono<T> work) {
            return work;
        }
    }
}
