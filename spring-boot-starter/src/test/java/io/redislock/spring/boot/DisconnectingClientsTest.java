package io.redislock.spring.boot;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;

import io.r2dbc.pool.ConnectionPool;
import io.r2dbc.pool.ConnectionPoolConfiguration;
import io.r2dbc.spi.ConnectionFactories;
import io.r2dbc.spi.ConnectionFactory;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.testsupport.Await;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.r2dbc.connection.R2dbcTransactionManager;
import org.springframework.r2dbc.core.DatabaseClient;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.reactive.GenericReactiveTransaction;
import org.springframework.transaction.reactive.TransactionSynchronizationManager;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** Two instances of a service increment one counter by read-modify-write while half of the clients disconnect. */
class DisconnectingClientsTest {

    private static final int CLIENTS = 4;
    private static final byte[] REQUEST = "POST /increment HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
            .getBytes(StandardCharsets.US_ASCII);

    private final String prefix = UUID.randomUUID() + ":";
    private final AtomicInteger commits = new AtomicInteger();
    private final AtomicInteger rollbacks = new AtomicInteger();
    /** Disconnects are spread over the latest response time, so that they hit every phase on any machine. */
    private volatile long responseNanos = 1;

    @Test
    void noUpdateIsLostOnH2() {
        run("r2dbc:h2:mem:///counter", Mono.delay(Duration.ofMillis(5)), 200);
    }

    @Test
    @EnabledIfSystemProperty(named = "redislock.postgres", matches = ".+")
    void noUpdateIsLostOnPostgres() throws IOException {
        try (Postgres postgres = new Postgres(Path.of(System.getProperty("redislock.postgres")))) {
            // A commit takes 5 ms longer, as with network storage or a synchronous standby.
            run(postgres.start("-c commit_delay=5000 -c commit_siblings=0"), Mono.empty(), 2000);
        }
    }

    private void run(String url, Mono<?> commitDelay, int requests) {
        try (ConfigurableApplicationContext first = instance(url, commitDelay);
                ConfigurableApplicationContext second = instance(url, commitDelay)) {
            DatabaseClient database = DatabaseClient.create(first.getBean(ConnectionPool.class));
            database.sql("create table counter as select 0 as total, 0 as writes").then().block(Await.PATIENCE);

            Flux.range(0, requests)
                    .flatMap(n -> Mono.fromCallable(() -> post(n % 4 < 2 ? first : second, n % 2 == 1))
                            .subscribeOn(Schedulers.boundedElastic()), CLIENTS)
                    .doOnNext(response -> assertThat(response).startsWith("HTTP/1.1 200"))
                    .blockLast(Duration.ofMinutes(4));

            first.getBean(ReactiveRedisLocks.class).acquireOrFail("counter").block(Await.PATIENCE);
            Map<String, Object> row = database.sql("select * from counter").fetch().one()
                    .blockOptional(Await.PATIENCE).orElseThrow();
            System.out.printf("%d requests: %s commits, %s rollbacks, %s%n", requests, commits, rollbacks, row);
            assertThat(row.get("total")).isEqualTo(row.get("writes")).isEqualTo(commits.get());
            assertThat(commits.get() + rollbacks.get()).as("disconnects hit transactions").isGreaterThan(requests / 2);
        }
    }

    /** Returns the response, or {@code null} after a disconnect. */
    private @Nullable String post(ConfigurableApplicationContext instance, boolean disconnect) throws IOException {
        int port = instance.getEnvironment().getRequiredProperty("local.server.port", Integer.class);
        try (Socket socket = new Socket("127.0.0.1", port)) {
            socket.setSoTimeout((int) Await.PATIENCE.toMillis());
            long start = System.nanoTime();
            socket.getOutputStream().write(REQUEST);
            if (disconnect) {
                LockSupport.parkNanos(ThreadLocalRandom.current().nextLong(responseNanos));
                return null;
            }
            String response = new String(socket.getInputStream().readAllBytes(), StandardCharsets.US_ASCII);
            responseNanos = System.nanoTime() - start;
            return response;
        }
    }

    private ConfigurableApplicationContext instance(String url, Mono<?> commitDelay) {
        ConnectionPool pool = new ConnectionPool(
                ConnectionPoolConfiguration.builder(ConnectionFactories.get(url)).initialSize(2).maxSize(40).build());
        return WebService.start(beans -> {
            beans.registerBean(ConnectionPool.class, () -> pool, bean -> bean.setDestroyMethodName("dispose"));
            beans.registerBean(CountedTransactions.class, () -> new CountedTransactions(pool, commitDelay));
            beans.registerBean(Counter.class, () -> new Counter(DatabaseClient.create(pool)));
        }, "redislock.key-prefix=" + prefix, "redislock.wait-at-most=30s", "server.shutdown=immediate");
    }

    @SuppressWarnings("serial")
    private final class CountedTransactions extends R2dbcTransactionManager {

        private final Mono<?> commitDelay;

        CountedTransactions(ConnectionFactory connections, Mono<?> commitDelay) {
            super(connections);
            this.commitDelay = commitDelay;
        }

        @Override
        protected Mono<Void> doCommit(TransactionSynchronizationManager manager, GenericReactiveTransaction status) {
            return commitDelay.then(super.doCommit(manager, status)).doOnSuccess(none -> commits.incrementAndGet());
        }

        @Override
        protected Mono<Void> doRollback(TransactionSynchronizationManager manager, GenericReactiveTransaction status) {
            return super.doRollback(manager, status).doOnSuccess(none -> rollbacks.incrementAndGet());
        }
    }

    @RestController
    static class Counter {

        private final DatabaseClient database;

        Counter(DatabaseClient database) {
            this.database = database;
        }

        /** The database increments {@code writes} atomically; only the lock protects {@code total}. */
        @PostMapping("/increment")
        @Locked("'counter'")
        @Transactional
        public Mono<Void> increment() {
            return database.sql("select total from counter").mapValue(Integer.class).one()
                    .flatMap(total -> database.sql("update counter set total = :total, writes = writes + 1")
                            .bind("total", total + 1).then());
        }
    }
}
