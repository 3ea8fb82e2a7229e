package io.redislock.spring.boot.transactions;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.testsupport.RedisServer;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.support.TransactionTemplate;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** The fallback of each refused call marks a row that only its caller's transaction can see. */
class RefusalInJdbcTransactionTest {

    private static final int ROWS = 200;

    private final DriverManagerDataSource database =
            new DriverManagerDataSource("jdbc:h2:mem:" + UUID.randomUUID() + ";DB_CLOSE_DELAY=-1");
    private final JdbcTemplate jdbc = new JdbcTemplate(database);
    private final TransactionTemplate transaction = new TransactionTemplate(new DataSourceTransactionManager(database));

    static Stream<Named<BiConsumer<Mono<?>, IntFunction<Mono<Void>>>>> batches() {
        return Stream.of(
                Named.of("concatMap", (call, fallback) -> Flux.range(0, ROWS)
                        .concatMap(row -> call.then().onErrorResume(refusal -> fallback.apply(row)))
                        .blockLast(PATIENCE)),
                Named.of("cache", (call, fallback) -> IntStream.range(0, ROWS).forEach(row ->
                        call.then().cache().onErrorResume(refusal -> fallback.apply(row)).block(PATIENCE))),
                Named.of("retry", (call, fallback) -> IntStream.range(0, ROWS).forEach(row ->
                        call.then().retry(50).onErrorResume(refusal -> fallback.apply(row)).block(PATIENCE))),
                Named.of("toFuture", (call, fallback) -> IntStream.range(0, ROWS).forEach(row ->
                        call.then().onErrorResume(refusal -> fallback.apply(row)).toFuture().join())));
    }

    @ParameterizedTest
    @MethodSource("batches")
    void fallbacksStayInTheTransaction(BiConsumer<Mono<?>, IntFunction<Mono<Void>>> batch) {
        jdbc.execute("create table item (id int primary key, deferred boolean)");
        try (RedisClient client = RedisClient.create(RedisServer.shared().uri())) {
            ReactiveRedisLocks locks = ReactiveRedisLocks.create(client);
            Contexts.runner().withBean(ReactiveRedisLocks.class, () -> locks).run(context -> {
                assertThat(context).hasNotFailed();
                locks.close().block(PATIENCE);

                transaction.executeWithoutResult(status -> {
                    jdbc.update("insert into item select x - 1, false from system_range(1, " + ROWS + ")");
                    batch.accept(locks.withLock("item", Mono::just), row -> Mono.fromRunnable(() ->
                            jdbc.update("update item set deferred = true where id = ?", row)));
                });
            });
        }

        assertThat(jdbc.queryForObject("select count(*) from item where deferred", Integer.class)).isEqualTo(ROWS);
    }
}
