package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.Contexts;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;

import io.r2dbc.pool.ConnectionPool;
import io.r2dbc.pool.ConnectionPoolConfiguration;
import io.r2dbc.spi.Connection;
import io.r2dbc.spi.ConnectionFactories;
import io.r2dbc.spi.ConnectionFactory;
import io.redislock.LockListener;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Documentation;
import io.redislock.testsupport.RedisServer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.ApplicationContext;
import org.springframework.r2dbc.connection.R2dbcTransactionManager;
import org.springframework.r2dbc.core.DatabaseClient;
import org.springframework.transaction.CannotCreateTransactionException;
import reactor.core.publisher.Mono;

/** What the page about money promises, with its code and its tables. */
class TransfersTest {

    private final ConnectionPool pool = poolOfOne(ConnectionFactories.get("r2dbc:h2:mem:///" + UUID.randomUUID()),
            Await.PATIENCE);
    private final DatabaseClient database = DatabaseClient.create(pool);
    private final ApplicationContextRunner runner = runnerOn(pool);

    @BeforeEach
    void createAccounts() {
        Documentation.blocks("sql").stream().filter(block -> block.contains("TABLE account"))
                .flatMap(String::lines).forEach(this::execute);
        execute("INSERT INTO account (id, balance) VALUES ('a', 100), ('b', 0)");
    }

    @AfterEach
    void closePool() {
        pool.dispose();
    }

    @Test
    void staleTokenRollsTheDebitBack() {
        execute("UPDATE account SET token = " + Long.MAX_VALUE + " WHERE id = 'b'");
        runner.run(context -> assertFails(transfer(context, 30), Transfers.Refused.class));

        assertThat(balances()).containsExactly(100L, 0L);
    }

    @Test
    void rejectedTransferLeavesItsIdUnused() {
        runner.run(context -> {
            assertFails(transfer(context, 101), Transfers.Refused.class);
            assertThat(transfer(context, 100)).succeedsWithin(Await.PATIENCE);
        });

        assertThat(balances()).containsExactly(0L, 100L);
    }

    @Test
    void busyLockIsRetried() {
        CompletableFuture<Void> refused = new CompletableFuture<>();
        runner.withPropertyValues("redislock.wait-at-most=0s").withBean(LockListener.class, () -> new LockListener() {
            @Override
            public void notAcquired(String name, String key, Duration waited, long attempts) {
                refused.complete(null);
            }
        }).run(context -> {
            RedisLock other = context.getBean(ReactiveRedisLocks.class).acquire("account:b").block(Await.PATIENCE);
            refused.thenRun(other.release()::subscribe);

            assertThat(transfer(context, 30)).succeedsWithin(Await.PATIENCE);
            assertThat(balances()).containsExactly(70L, 30L);
        });
    }

    @Test
    void exhaustedPoolFailsTheTransferAndFreesItsLocks() {
        Connection taken = pool.create().block(Await.PATIENCE);
        ConnectionPool impatient = poolOfOne(pool, Duration.ofMillis(100));
        runnerOn(impatient).run(context -> {
            assertFails(transfer(context, 30), CannotCreateTransactionException.class);
            assertFree(context);
        });
        Mono.from(taken.close()).block(Await.PATIENCE);
        impatient.disposeLater().subscribe();
    }

    private static ConnectionPool poolOfOne(ConnectionFactory connections, Duration maxAcquireTime) {
        return new ConnectionPool(ConnectionPoolConfiguration.builder(connections)
                .initialSize(1).maxSize(1).maxAcquireTime(maxAcquireTime).build());
    }

    private ApplicationContextRunner runnerOn(ConnectionPool connections) {
        return Contexts.on(RedisServer.shared())
                .withPropertyValues("redislock.key-prefix=" + UUID.randomUUID() + ":")
                .withUserConfiguration(TransactionFixture.DefaultOrder.class)
                .withBean(R2dbcTransactionManager.class, () -> new R2dbcTransactionManager(connections))
                .withBean(Transfers.Ledger.class, () -> new Transfers.Ledger(database))
                .withBean(Transfers.class);
    }

    private static CompletableFuture<Void> transfer(ApplicationContext context, long amount) {
        return context.getBean(Transfers.class).transfer("first", "a", "b", amount).toFuture();
    }

    private static void assertFails(CompletableFuture<Void> call, Class<? extends Throwable> failure) {
        assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat().withCauseInstanceOf(failure);
    }

    private static void assertFree(ApplicationContext context) {
        assertThat(context.getBean(ReactiveRedisLocks.class)
                .withLocks(List.of("account:a", "account:b"), held -> Mono.just(true)).block(Await.PATIENCE)).isTrue();
    }

    private List<Long> balances() {
        return database.sql("SELECT balance FROM account ORDER BY id").mapValue(Long.class).all().collectList()
                .block(Await.PATIENCE);
    }

    private void execute(String sql) {
        database.sql(sql).then().block(Await.PATIENCE);
    }
}
