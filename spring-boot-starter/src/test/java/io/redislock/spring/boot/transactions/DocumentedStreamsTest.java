package io.redislock.spring.boot.transactions;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.r2dbc.spi.ConnectionFactories;
import io.r2dbc.spi.ConnectionFactory;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.r2dbc.connection.R2dbcTransactionManager;
import org.springframework.r2dbc.core.DatabaseClient;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** The wrong and the right stream on the page about transactions. */
class DocumentedStreamsTest extends TransactionFixture {

    private final ConnectionFactory connections =
            ConnectionFactories.get("r2dbc:h2:mem:///" + UUID.randomUUID() + "?DB_CLOSE_DELAY=-1");
    private final DatabaseClient database = DatabaseClient.create(connections);

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void onlyTheCollectedStreamKeepsItsCallersWrites(boolean locked) {
        database.sql("CREATE TABLE invoice (id BIGINT)").then().block(PATIENCE);
        runner().withBean(Orders.class, () -> new Orders(database))
                .withBean(R2dbcTransactionManager.class, () -> new R2dbcTransactionManager(connections),
                        definition -> definition.setPrimary(true))
                .run(context -> {
                    Orders orders = context.getBean(Orders.class);
                    Accounts caller = context.getBean(Accounts.class);
                    // snippet: stream-callers
                    Flux<Long> wrong = orders.stream().concatMap(this::saveInvoice).take(2);
                    Flux<Long> right = orders.list().flatMapIterable(ids -> ids).concatMap(this::saveInvoice).take(2);
                    // end

                    assertThat(invoicesAfter(wrong.count(), caller, locked)).isEmpty();
                    assertThat(invoicesAfter(right.count(), caller, locked)).containsExactly(1L, 2L);
                });
    }

    private List<Long> invoicesAfter(Mono<Long> saved, Accounts caller, boolean locked) {
        assertThat((locked ? caller.lockedTransaction(saved) : caller.required(saved)).block(PATIENCE)).isEqualTo(2);
        return database.sql("SELECT id FROM invoice ORDER BY id").mapValue(Long.class).all().collectList()
                .block(PATIENCE);
    }

    private Mono<Long> saveInvoice(long id) {
        return database.sql("INSERT INTO invoice VALUES (:id)").bind("id", id).then().thenReturn(id);
    }

    static class Orders {

        private final DatabaseClient database;

        Orders(DatabaseClient database) {
            this.database = database;
        }

        // snippet: stream-methods
        @Transactional(propagation = Propagation.REQUIRES_NEW)
        public Flux<Long> stream() {
            return findUnbilled();
        }

        @Transactional(propagation = Propagation.REQUIRES_NEW)
        public Mono<List<Long>> list() {
            return findUnbilled().collectList();
        }
        // end

        private Flux<Long> findUnbilled() {
            return database.sql("SELECT x FROM SYSTEM_RANGE(1, 10)").mapValue(Long.class).all();
        }
    }
}
