package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.support.WebFluxApplication;
import io.redislock.testsupport.PostgresServer;
import java.io.IOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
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
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.r2dbc.connection.R2dbcTransactionManager;
import org.springframework.r2dbc.core.DatabaseClient;
import org.springframework.transaction.reactive.GenericReactiveTransaction;
import org.springframework.transaction.reactive.TransactionSynchronizationManager;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** Two instances of a service increment one counter by read-modify-write while half of the clients disconnect. */
abstract class DisconnectingClients {

    private static final int CLIENTS = 4;
    /** Not a POST, whose disconnect would wait for the work instead of cancelling it. */
    private static final String REQUEST = "GET %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";

    private final List<String> paths;
    private final String prefix = UUID.randomUUID() + ":";
    private final AtomicInteger commits = new AtomicInteger();
    private final AtomicInteger rollbacks = new AtomicInteger();
    /** Disconnects are spread over the latest response time, so that they hit every phase on any machine. */
    private volatile long responseNanos = 1;

    DisconnectingClients(String... paths) {
        this.paths = List.of(paths);
    }

    /** Adds the routes. Each transaction must increment {@code total} and {@code writes}, and credit what it debits. */
    abstract void register(GenericApplicationContext beans, DatabaseClient database);

    @Test
    @Tag("slow")
    @Tag("versions")
    void noUpdateIsLostOnH2() {
        run("r2dbc:h2:mem:///counter", Mono.delay(Duration.ofMillis(5)), 200);
    }

    @Test
    @EnabledIfSystemProperty(named = "redislock.postgres", matches = ".+")
    void noUpdateIsLostOnPostgres() throws IOException {
        try (PostgresServer postgres = new PostgresServer()) {
            // A commit takes 5 ms longer, as with network storage or a synchronous standby.
            postgres.start("-c commit_delay=5000 -c commit_siblings=0");
            run(postgres.r2dbcUrl(), Mono.empty(), 2000);
        }
    }

    private void run(String url, Mono<?> commitDelay, int requests) {
        try (ConfigurableApplicationContext first = instance(url, commitDelay);
                ConfigurableApplicationContext second = instance(url, commitDelay)) {
            DatabaseClient database = DatabaseClient.create(first.getBean(ConnectionPool.class));
            database.sql("create table counter as select 0 as total, 0 as writes, 0 as debits, 0 as credits")
                    .then().block(Await.PATIENCE);

            Flux.range(0, requests)
                    .flatMap(n -> Mono.fromCallable(() -> post(n % 4 < 2 ? first : second, path(n), n % 2 == 1))
                            .subscribeOn(Schedulers.boundedElastic()), CLIENTS)
                    .doOnNext(response -> assertThat(response).startsWith("HTTP/1.1 200"))
                    .blockLast(Duration.ofMinutes(4));

            first.getBean(ReactiveRedisLocks.class).acquireOrFail("counter").block(Await.PATIENCE);
            Map<String, Object> row = database.sql("select * from counter").fetch().one()
                    .blockOptional(Await.PATIENCE).orElseThrow();
            System.out.printf("%d requests: %s commits, %s rollbacks, %s%n", requests, commits, rollbacks, row);
            assertThat(row.get("total")).isEqualTo(row.get("writes")).isEqualTo(commits.get());
            assertThat(row.get("credits")).isEqualTo(row.get("debits")).isNotEqualTo(0);
            assertThat(commits.get() + rollbacks.get()).as("disconnects hit transactions").isGreaterThan(requests / 2);
        }
    }

    private String path(int request) {
        return paths.get(request / 4 % paths.size());
    }

    /** Returns the response, or {@code null} after a disconnect. */
    private @Nullable String post(ConfigurableApplicationContext instance, String path, boolean disconnect)
            throws IOException {
        int port = instance.getEnvironment().getRequiredProperty("local.server.port", Integer.class);
        try (Socket socket = new Socket("127.0.0.1", port)) {
            socket.setSoTimeout((int) Await.PATIENCE.toMillis());
            long start = System.nanoTime();
            socket.getOutputStream().write(REQUEST.formatted(path).getBytes(StandardCharsets.US_ASCII));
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
        return WebFluxApplication.start(beans -> {
            beans.registerBean(ConnectionPool.class, () -> pool, bean -> bean.setDestroyMethodName("dispose"));
            beans.registerBean(CountedTransactions.class, () -> new CountedTransactions(pool, commitDelay));
            register(beans, DatabaseClient.create(pool));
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
}
