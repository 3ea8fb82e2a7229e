package io.redislock.spring.boot.setup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.mockito.ArgumentMatchers.any;
import static org.mockito.Mockito.spy;
import static org.mockito.Mockito.verify;
import static org.mockito.Mockito.when;

import io.r2dbc.spi.ConnectionFactories;
import io.redislock.spring.boot.Contexts;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.FactoryBean;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Qualifier;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.core.Ordered;
import org.springframework.r2dbc.connection.R2dbcTransactionManager;
import org.springframework.test.context.bean.override.mockito.MockitoBean;
import org.springframework.test.context.bean.override.mockito.MockitoSpyBean;
import org.springframework.transaction.reactive.TransactionCallback;
import org.springframework.transaction.reactive.TransactionSynchronization;
import org.springframework.transaction.reactive.TransactionSynchronizationManager;
import org.springframework.transaction.reactive.TransactionalOperator;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** The ways to declare, inject and mock a {@code TransactionalOperator}. */
@SpringBootTest(webEnvironment = SpringBootTest.WebEnvironment.NONE)
class OperatorBeansTest {

    private final Mono<String> body = Mono.just("real");

    @Autowired
    private InMemoryLocks locks;
    @MockitoBean(name = "mocked")
    private TransactionalOperator mocked;
    @MockitoSpyBean(name = "spied")
    private TransactionalOperator spied;

    @Test
    void mockAnswersUnderALock() {
        when(mocked.transactional(body)).thenReturn(Mono.just("stubbed"));

        assertThat(locks.withLock("key", lock -> mocked.transactional(body)).block(Await.PATIENCE))
                .isEqualTo("stubbed");
    }

    @Test
    void spyBeanRecordsItsCallsAndHoldsTheLock() {
        assertLockWaitsForRollback(spied);

        verify(spied).execute(any());
    }

    @Test
    void spyFromABeanMethodRecordsItsCalls(@Autowired @Qualifier("declaredSpy") TransactionalOperator operator) {
        assertThat(locks.withLock("key", lock -> operator.transactional(body)).block(Await.PATIENCE)).isEqualTo("real");

        verify(operator).transactional(body);
    }

    @Test
    void operatorOfAPostProcessorHoldsTheLock(@Autowired Auditing postProcessor) {
        assertLockWaitsForRollback(postProcessor.operator);
    }

    @Test
    void productOfAFactoryBeanHoldsTheLock(@Autowired @Qualifier("product") TransactionalOperator operator) {
        assertLockWaitsForRollback(operator);
    }

    @Test
    void ownImplementationIsInjectedByItsClass(@Autowired Logging operator) {
        assertLockWaitsForRollback(operator);
    }

    @Test
    void operatorIsLeftAloneIfLocksAreDisabled() {
        TransactionalOperator declared = createOperator();

        Contexts.runner().withPropertyValues("redislock.enabled=false")
                .withBean(TransactionalOperator.class, () -> declared)
                .run(context -> assertThat(context.getBean(TransactionalOperator.class)).isSameAs(declared));
    }

    private void assertLockWaitsForRollback(TransactionalOperator operator) {
        Sinks.Empty<Void> rollback = Sinks.empty();
        Mono<Object> work = TransactionSynchronizationManager.forCurrentTransaction()
                .doOnNext(transaction -> transaction.registerSynchronization(new TransactionSynchronization() {
                    @Override
                    public Mono<Void> beforeCompletion() {
                        return rollback.asMono();
                    }
                })).then(Mono.error(new IllegalStateException("planned")));
        Disposable call = locks.withLock("key", lock -> operator.transactional(work)).subscribe();
        Await.until("the rollback has begun", () -> rollback.currentSubscriberCount() > 0);

        call.dispose();

        boolean held = locks.query("key").hasElement().block(Await.PATIENCE);
        rollback.tryEmitEmpty();
        assertThat(held).isTrue();
        Await.until("the lock is released", () -> locks.query("key").block(Await.PATIENCE) == null);
    }

    private static TransactionalOperator createOperator() {
        return TransactionalOperator.create(
                new R2dbcTransactionManager(ConnectionFactories.get("r2dbc:h2:mem:///operators")));
    }

    record Auditing(TransactionalOperator operator) implements BeanPostProcessor, Ordered {

        @Override
        public int getOrder() {
            return HIGHEST_PRECEDENCE;
        }
    }

    record Logging(TransactionalOperator delegate) implements TransactionalOperator {

        @Override
        public <T> Flux<T> execute(TransactionCallback<T> action) {
            return delegate.execute(action).log();
        }
    }

    @Configuration(proxyBeanMethods = false)
    @Import(MocksTest.Starter.class)
    static class Application {

        @Bean
        InMemoryLocks locks() {
            return new InMemoryLocks();
        }

        @Bean
        static TransactionalOperator early() {
            return createOperator();
        }

        @Bean
        static Auditing auditing(@Qualifier("early") TransactionalOperator operator) {
            return new Auditing(operator);
        }

        @Bean
        Logging logging(@Qualifier("early") TransactionalOperator operator) {
            return new Logging(operator);
        }

        @Bean
        TransactionalOperator mocked() {
            return createOperator();
        }

        @Bean
        TransactionalOperator spied() {
            return createOperator();
        }

        @Bean
        TransactionalOperator declaredSpy() {
            return spy(createOperator());
        }

        @Bean
        FactoryBean<TransactionalOperator> product() {
            return new FactoryBean<>() {
                @Override
                public TransactionalOperator getObject() {
                    return createOperator();
                }

                @Override
                public Class<?> getObjectType() {
                    return TransactionalOperator.class;
                }
            };
        }
    }
}
