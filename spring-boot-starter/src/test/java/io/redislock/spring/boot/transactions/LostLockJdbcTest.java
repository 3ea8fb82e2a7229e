package io.redislock.spring.boot.transactions;

import io.redislock.LockLostException;
import io.redislock.reactor.BlockingLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

/** Which JDBC transactions a lost lock rolls back. */
class LostLockJdbcTest {

    private final DriverManagerDataSource database =
            new DriverManagerDataSource("jdbc:h2:mem:" + UUID.randomUUID() + ";DB_CLOSE_DELAY=-1");
    private final JdbcTemplate jdbc = new JdbcTemplate(database);
    private final DataSourceTransactionManager manager = new DataSourceTransactionManager(database);
    private final TransactionTemplate transaction = new TransactionTemplate(manager);
    private InMemoryLocks locks;
    private BlockingLocks blocking;

    @ParameterizedTest
    @ValueSource(strings = {"a", "b", "c"})
    void anyLockThatWasHeldAtTheBeginningCounts(String lost) {
        assertEnds("rollback", () -> assertLoses(() -> blocking.withLocks(List.of("b", "c"), both ->
                write(() -> locks.lose(lost)))));
    }

    @Test
    void aGroupStillCountsAfterOneOfItsKeysWasReleased() {
        assertEnds("rollback", () -> assertLoses(() -> blocking.withLocks(List.of("b", "c"), both -> {
            both.get("b").release().block(Await.PATIENCE);
            return write(() -> locks.lose("c"));
        })));
    }

    @Test
    void aFunctionOnAnotherThreadRollsBackForAnEnclosingLock() {
        CompletableFuture<Void> ended = new CompletableFuture<>();

        assertEnds("rollback", () -> {
            assertThatThrownBy(() -> locks.withLock("a", outer -> locks.withLockCallable("b", inner -> {
                try {
                    return write(() -> locks.lose("a"));
                } finally {
                    ended.complete(null);
                }
            })).block(Await.PATIENCE)).isInstanceOf(LockLostException.class);
            assertThat(ended).succeedsWithin(Await.PATIENCE);
        });
    }

    @Test
    void aLossInACallbackBeforeTheCommitCounts() {
        assertEnds("rollback", () -> assertLoses(() -> write(() ->
                TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                    @Override
                    public void beforeCommit(boolean readOnly) {
                        locks.lose("a");
                    }
                }))));
    }

    @Test
    void aReadOnlyTransactionCommits() {
        transaction.setReadOnly(true);

        assertEnds("commit", () -> assertLoses(() -> write(() -> locks.lose("a"))));
    }

    @Test
    void aTransactionThatBeganBeforeTheLockIsRolledBack() {
        assertEnds("rollback", () -> assertThatThrownBy(() -> transaction.executeWithoutResult(outer ->
                assertLoses(() -> write(() -> locks.lose("a"))))).isInstanceOf(LockLostException.class));
    }

    @Test
    void aSavepointIsRolledBackIfItsTransactionBeganBeforeTheLock() {
        transaction.setPropagationBehavior(TransactionDefinition.PROPAGATION_NESTED);

        aTransactionThatBeganBeforeTheLockIsRolledBack();
    }

    @Test
    void aTransactionThatBeginsAfterTheLossCommits() {
        assertEnds("commit", () -> assertLoses(() -> {
            locks.lose("a");
            write(Thread::interrupted);
        }));
    }

    @Test
    void aTransactionWhoseLockWasReleasedCommits() {
        assertEnds("commit", () -> blocking.withLock("a", lock -> write(() -> lock.release().block(Await.PATIENCE))));
    }

    @Test
    void aTransactionWithoutALockCommits() {
        assertEnds("commit", () -> {
            assertLoses(() -> locks.lose("a"));
            write(() -> { });
        });
    }

    private Object write(Runnable beforeTheEnd) {
        return transaction.execute(status -> {
            jdbc.update("INSERT INTO entry VALUES (1)");
            beforeTheEnd.run();
            return "written";
        });
    }

    private void assertLoses(Runnable work) {
        assertThatThrownBy(() -> blocking.runWithLock("a", lock -> work.run())).isInstanceOf(LockLostException.class);
    }

    private void assertEnds(String expected, Runnable test) {
        List<String> heard = new ArrayList<>();
        manager.setTransactionExecutionListeners(List.of(new TransactionExecutionListener() {
            @Override
            public void afterCommit(TransactionExecution ended, Throwable failure) {
                if (ended.isNewTransaction()) {
                    heard.add("commit");
                }
            }

            @Override
            public void afterRollback(TransactionExecution ended, Throwable failure) {
                heard.add("rollback");
            }
        }));
        jdbc.execute("CREATE TABLE entry (id INT)");

        Contexts.runner().withPropertyValues("redislock.in-memory=true")
                .withBean(DataSourceTransactionManager.class, () -> manager).run(context -> {
                    assertThat(context.getBean(DataSourceTransactionManager.class)).isSameAs(manager);
                    locks = context.getBean(InMemoryLocks.class);
                    blocking = BlockingLocks.of(locks);
                    test.run();
                });

        assertThat(heard).containsExactly(expected);
        assertThat(jdbc.queryForList("SELECT id FROM entry")).hasSize(expected.equals("commit") ? 1 : 0);
    }
}
