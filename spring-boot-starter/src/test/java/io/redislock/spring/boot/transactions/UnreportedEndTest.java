package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.LocalHold;
import io.redislock.reactor.BlockingLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.context.ApplicationContext;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;
import org.springframework.transaction.support.DefaultTransactionStatus;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** Spring does not report the end of a blocking transaction whose commit has thrown a checked exception. */
class UnreportedEndTest {

    private final DriverManagerDataSource database = new DriverManagerDataSource("jdbc:h2:mem:");
    private final TransactionTemplate jdbc = new TransactionTemplate(new DataSourceTransactionManager(database));
    private final TransactionTemplate other = new TransactionTemplate(new OtherManager());
    private InMemoryLocks locks;

    @Test
    void annotatedMethodFreesItsKeyAtOnce() {
        run(context -> {
            assertThatThrownBy(() -> context.getBean(Service.class).run(() -> lockAndFailCommit("a")))
                    .hasRootCauseInstanceOf(IOException.class);

            assertThat(heldKeys()).isEmpty();
        });
    }

    @Test
    @Tag("slow")
    void keyIsFreedOnceTheManagerHasLetGoOfItsConnection() {
        run(context -> {
            failCommit(jdbc, "a");

            Await.until("the key is free", () -> heldKeys().isEmpty());
        });
    }

    @Test
    @Tag("slow")
    void keyGoesWithItsThread() {
        run(context -> {
            CompletableFuture.runAsync(() -> failCommit(other, "a"), task -> new Thread(task).start()).join();

            Await.until("the key is free", () -> heldKeys().isEmpty());
        });
    }

    @Test
    void keyGoesWhenAManagerBeanBeginsTheNextTransaction() {
        run(context -> {
            failCommit(other, "a");

            new TransactionTemplate(context.getBean(OtherManager.class))
                    .executeWithoutResult(status -> assertThat(heldKeys()).isEmpty());
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"a", "b"})
    void laterTransactionCommitsAndKeepsOnlyItsOwnKey(String key) {
        run(context -> {
            failCommit(other, "a");
            locks.lose("a");

            other.executeWithoutResult(status -> {
                lock(key);
                assertThat(heldKeys()).containsExactly(key);
            });

            assertThat(heldKeys()).isEmpty();
        });
    }

    @Test
    void callersTransactionGoesOnWithItsOwnKeys() {
        run(context -> {
            jdbc.executeWithoutResult(status -> {
                lock("outer");
                failCommit(other, "inner");
                assertThat(heldKeys()).containsExactly("outer");
            });

            assertThat(heldKeys()).isEmpty();
        });
    }

    @Test
    void largeTransactionHasItsCallbacksSortedRarelyAndHarmsNoLaterOne() {
        AtomicInteger comparisons = new AtomicInteger();
        run(context -> {
            assertThatThrownBy(() -> jdbc.executeWithoutResult(status -> {
                for (int item = 0; item < 2000; item++) {
                    lock("a");
                    TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                        @Override
                        public int getOrder() {
                            comparisons.incrementAndGet();
                            return LOWEST_PRECEDENCE;
                        }
                    });
                }
                lockAndFailCommit("a");
            })).isInstanceOf(IOException.class);

            jdbc.executeWithoutResult(status -> {
                lock("b");
                assertThat(heldKeys()).containsExactly("b");
            });
        });

        assertThat(comparisons).as("a sort for each call would make four million").hasValueLessThan(400_000);
    }

    private void failCommit(TransactionTemplate transaction, String key) {
        assertThatThrownBy(() -> transaction.executeWithoutResult(status -> lockAndFailCommit(key)))
                .isInstanceOf(IOException.class);
    }

    private void lockAndFailCommit(String key) {
        lock(key);
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void beforeCommit(boolean readOnly) {
                UnreportedEndTest.<RuntimeException>sneak(new IOException());
            }
        });
    }

    private void lock(String key) {
        BlockingLocks.of(locks).withLock(key, locks.defaults().noWait(), lock -> 0);
    }

    private List<String> heldKeys() {
        return locks.holds().stream().map(LocalHold::key).toList();
    }

    /** Each test has a thread of its own, so that none inherits a transaction. */
    private void run(Consumer<ApplicationContext> test) {
        Runnable inContext = () -> Contexts.runner().withPropertyValues("redislock.in-memory=true")
                .withUserConfiguration(TransactionFixture.DefaultOrder.class, OtherManager.class, Service.class)
                .run(context -> {
                    locks = context.getBean(InMemoryLocks.class);
                    test.accept(context);
                });
        CompletableFuture.runAsync(inContext, task -> new Thread(task).start()).join();
    }

    @SuppressWarnings("unchecked")
    private static <E extends Exception> void sneak(Exception checked) throws E {
        throw (E) checked;
    }

    static class Service {

        @Transactional
        public void run(Runnable body) {
            body.run();
        }
    }

    /** Like JTA's, it binds no resource that would show its end. */
    static class OtherManager extends AbstractPlatformTransactionManager {

        @Override
        protected Object doGetTransaction() {
            return this;
        }

        @Override
        protected void doBegin(Object transaction, TransactionDefinition definition) {
        }

        @Override
        protected void doCommit(DefaultTransactionStatus status) {
        }

        @Override
        protected void doRollback(DefaultTransactionStatus status) {
        }
    }
}
