package io.redislock.benchmarks.clients;

import io.redislock.reactor.ReactiveRedisLocks;
import org.springframework.boot.Banner;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.transaction.ReactiveTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.reactive.AbstractReactiveTransactionManager;
import org.springframework.transaction.reactive.GenericReactiveTransaction;
import org.springframework.transaction.reactive.TransactionSynchronizationManager;
import reactor.core.publisher.Mono;

/** A Spring Boot application that locks inside a transaction. It has no database, whose cost would hide the lock's. */
@EnableAutoConfiguration
@EnableTransactionManagement
public class TransactionalApplication {

    private static final class IdleTransactionManager extends AbstractReactiveTransactionManager {

        @Override
        protected Object doGetTransaction(TransactionSynchronizationManager resources) {
            return new Object();
        }

        @Override
        protected Mono<Void> doBegin(TransactionSynchronizationManager resources, Object transaction,
                TransactionDefinition definition) {
            return Mono.empty();
        }

        @Override
        protected Mono<Void> doCommit(TransactionSynchronizationManager resources, GenericReactiveTransaction status) {
            return Mono.empty();
        }

        @Override
        protected Mono<Void> doRollback(TransactionSynchronizationManager resources,
                GenericReactiveTransaction status) {
            return Mono.empty();
        }
    }

    private final ReactiveRedisLocks locks;

    TransactionalApplication(ReactiveRedisLocks locks) {
        this.locks = locks;
    }

    public static ConfigurableApplicationContext start(String redis) {
        return new SpringApplicationBuilder(TransactionalApplication.class).web(WebApplicationType.NONE)
                .bannerMode(Banner.Mode.OFF).registerShutdownHook(false).initializers(FixtureProperties::hideFrom)
                .properties("spring.data.redis.url=" + redis, "redislock.key-prefix=").run();
    }

    @Bean
    static ReactiveTransactionManager transactionManager() {
        return new IdleTransactionManager();
    }

    @Transactional
    public Mono<Boolean> book(String id) {
        return locks.withLock(LockLibrary.REACTIVE_REDIS_LOCK.key("room:" + id), lock -> Mono.just(true));
    }
}
