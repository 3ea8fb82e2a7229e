package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.lettuce.core.RedisClient;
import io.redislock.LockLostException;
import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Contexts;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionTemplate;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** A blocking transaction keeps the locks that are acquired inside it. */
class LockInsideJdbcTransactionTest {

    private final String key = UUID.randomUUID().toString();
    private final DriverManagerDataSource database =
            new DriverManagerDataSource("jdbc:h2:mem:" + key + ";DB_CLOSE_DELAY=-1");
    private final JdbcTemplate jdbc = new JdbcTemplate(database);
    private final DataSourceTransactionManager manager = new DataSourceTransactionManager(database);
    private final TransactionTemplate transaction = new TransactionTemplate(manager);

    LockInsideJdbcTransactionTest() {
        jdbc.execute("create table account as select 0 as balance");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void concurrentCallsLoseNoUpdate(boolean withHandle) {
        run(locks -> Flux.range(0, 200).flatMap(call -> Mono.fromRunnable(() -> transaction.execute(status -> {
            if (withHandle) {
                RedisLock lock = locks.acquireOrFail(key).block(Await.PATIENCE);
                deposit();
                lock.release().block(Await.PATIENCE);
            } else {
                BlockingLocks.of(locks).withLock(key, lock -> deposit());
            }
            return Mono.delay(Duration.ofMillis(1)).block();
        })).subscribeOn(Schedulers.boundedElastic()), 16).blockLast(Await.PATIENCE));

        assertThat(balance()).isEqualTo(200);
    }

    @Test
    void locksThatTheApplicationHasBuiltAreKeptToo() {
        try (RedisClient client = RedisClient.create(RedisServer.shared().uri())) {
            Contexts.runner().withBean(ReactiveRedisLocks.class, () -> ReactiveRedisLocks.builder(client).build())
                    .run(context -> {
                        ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
                        transaction.executeWithoutResult(status -> {
                            BlockingLocks.of(locks).withLocks(List.of("a" + key, "b" + key), all -> deposit());
                            assertThat(locks.holds()).hasSize(2);
                        });
                        assertThat(locks.holds()).isEmpty();
                    });
        }
    }

    @Test
    void manyKeysAreKeptAndTakenAgainUntilARollback() {
        run(locks -> {
            transaction.executeWithoutResult(status -> {
                IntStream.range(0, 2000).forEach(n -> BlockingLocks.of(locks).withLock(key + n % 1000, lock -> n));
                assertThat(locks.holds()).hasSize(1000);
                status.setRollbackOnly();
            });

            assertThat(locks.holds()).isEmpty();
        });
    }

    @ParameterizedTest
    @ValueSource(ints = {TransactionDefinition.PROPAGATION_REQUIRES_NEW,
        TransactionDefinition.PROPAGATION_NOT_SUPPORTED})
    void suspendedTransactionLendsItsLockAndKeepsNoneOfTheInnerOnes(int propagation) {
        TransactionTemplate inner = new TransactionTemplate(manager);
        inner.setPropagationBehavior(propagation);

        run(locks -> transaction.executeWithoutResult(status -> {
            BlockingLocks.of(locks).withLock(key, lock -> 0);
            inner.execute(own -> BlockingLocks.of(locks).withLocks(List.of(key, key + ":inner"), all -> 0));

            assertThat(locks.holds()).singleElement().satisfies(hold -> assertThat(hold.key()).isEqualTo(key));
        }));
    }

    @Test
    void lossThatTheTransactionHasCaughtRollsItBack() {
        run(locks -> assertThatThrownBy(() -> transaction.executeWithoutResult(status ->
                assertThatThrownBy(() -> BlockingLocks.of(locks).withLock(key, lock -> {
                    deposit();
                    return locks.release(key, lock.value()).then(lock.lost()).block(Await.PATIENCE);
                })).isInstanceOf(LockLostException.class))).isInstanceOf(LockLostException.class));

        assertThat(balance()).isZero();
    }

    @Test
    void pipelineCanLockOneKeyTwice() {
        run(locks -> {
            Mono<Integer> call = locks.withLockCallable(key, locks.defaults().noWait(), lock -> deposit());
            Mono<Integer> withHandle = Mono.usingWhen(locks.acquireOrFail(key, locks.defaults().noWait()),
                    lock -> Mono.fromCallable(this::deposit), RedisLock::release);
            transaction.execute(status -> call.then(call).block(Await.PATIENCE));
            transaction.execute(status -> withHandle.then(withHandle).block(Await.PATIENCE));
        });

        assertThat(balance()).isEqualTo(4);
    }

    @Test
    void closingWaitsForTheCommit() {
        run(locks -> {
            CompletableFuture<Void> closed = transaction.execute(status -> {
                BlockingLocks.of(locks).withLock(key, lock -> deposit());
                CompletableFuture<Void> closing = locks.close().subscribeOn(Schedulers.boundedElastic()).toFuture();
                Await.until("the drain has begun", () -> locks.withLock("other", Mono::just)
                        .subscribeOn(Schedulers.parallel()).onErrorComplete().block(Await.PATIENCE) == null);
                assertThat(closing).isNotDone();
                return closing;
            });

            assertThat(closed).succeedsWithin(Await.PATIENCE);
        });

        assertThat(balance()).isEqualTo(1);
    }

    @Test
    void repeatableReadIsRefused() {
        transaction.setIsolationLevel(TransactionDefinition.ISOLATION_REPEATABLE_READ);

        run(locks -> assertThatThrownBy(() -> transaction.execute(status ->
                BlockingLocks.of(locks).withLock(key, lock -> deposit()))).hasMessageContaining("REPEATABLE_READ"));
    }

    private int deposit() {
        return jdbc.update("update account set balance = ?", balance() + 1);
    }

    private int balance() {
        return jdbc.queryForObject("select balance from account", Integer.class);
    }

    private void run(Consumer<ReactiveRedisLocks> test) {
        Contexts.withDefaultDrain(RedisServer.shared()).withPropertyValues("redislock.wait-at-most=30s")
                .run(context -> test.accept(context.getBean(ReactiveRedisLocks.class)));
    }
}
