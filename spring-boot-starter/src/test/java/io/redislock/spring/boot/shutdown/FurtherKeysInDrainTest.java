package io.redislock.spring.boot.shutdown;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.r2dbc.spi.ConnectionFactories;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Contexts;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.r2dbc.connection.R2dbcTransactionManager;
import org.springframework.transaction.reactive.TransactionalOperator;
import org.springframework.transaction.support.TransactionTemplate;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** The drain waits for a transaction that keeps a lock, and so must let it finish. */
class FurtherKeysInDrainTest {

    private final String key = UUID.randomUUID().toString();
    private final TransactionTemplate jdbc =
            new TransactionTemplate(new DataSourceTransactionManager(new DriverManagerDataSource("jdbc:h2:mem:")));
    private final TransactionalOperator r2dbc =
            TransactionalOperator.create(new R2dbcTransactionManager(ConnectionFactories.get("r2dbc:h2:mem:///drain")));

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void transactionThatKeepsALockMayTakeMore(boolean reactive) {
        run(locks -> assertThatCode(() -> inTransaction(reactive, handle(locks, key), beginDrain(locks),
                handle(locks, key + 1).then(handle(locks, key + 2)),
                locks.withLocks(List.of(key + 3, key + 4), Mono::just),
                locks.withLock(key + 5, locks.defaults().permits(2), Mono::just),
                locks.singleFlight(key + 6, Mono.empty(), Mono::just))).doesNotThrowAnyException());
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void transactionThatKeepsNoneIsRefused(boolean reactive) {
        run(locks -> {
            Disposable work = locks.withLock(key, lock -> Mono.never()).subscribe();
            Await.until("the work runs", () -> !locks.holds().isEmpty());

            assertThatThrownBy(() -> inTransaction(reactive, beginDrain(locks), handle(locks, key + 1)))
                    .isInstanceOf(LockUnavailableException.class);
            work.dispose();
        });
    }

    @Test
    void jobThatABlockingTransactionOnlyStartsIsRefused() {
        CompletableFuture<Object> job = new CompletableFuture<>();
        run(locks -> jdbc.executeWithoutResult(status -> {
            handle(locks, key).block(Await.PATIENCE);
            locks.close().subscribe();
            locks.withLock(key + 1, Mono::just).subscribe(job::complete, job::complete);
            assertThat(job).succeedsWithin(Await.PATIENCE).isInstanceOf(LockUnavailableException.class);
        }));
    }

    private void inTransaction(boolean reactive, Mono<?>... steps) {
        if (reactive) {
            r2dbc.transactional(Flux.fromArray(steps).concatMap(step -> step, 0)).blockLast(Await.PATIENCE);
        } else {
            jdbc.executeWithoutResult(status -> Stream.of(steps).forEach(step -> step.block(Await.PATIENCE)));
        }
    }

    private static Mono<?> handle(ReactiveRedisLocks locks, String key) {
        return locks.acquireOrFail(key).flatMap(RedisLock::release);
    }

    private static Mono<?> beginDrain(ReactiveRedisLocks locks) {
        return Mono.fromRunnable(() -> locks.close().subscribe());
    }

    private static void run(Consumer<ReactiveRedisLocks> test) {
        Contexts.withDefaultDrain(RedisServer.shared())
                .run(context -> test.accept(context.getBean(ReactiveRedisLocks.class)));
    }
}
