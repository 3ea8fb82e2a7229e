package bank;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import redis.embedded.RedisServer;

/** A running bank. Instances on the same Redis also share their database. */
final class Instance implements AutoCloseable {

    static final Duration PATIENCE = Duration.ofMinutes(1);
    private static final HttpClient HTTP = HttpClient.newHttpClient();
    private static final AtomicInteger LAST_ACCOUNT = new AtomicInteger();

    private final ConfigurableApplicationContext context;

    Instance(RedisServer redis, String... arguments) {
        int port = redis.ports().get(0);
        context = new SpringApplicationBuilder(Bank.class)
                .properties("spring.main.banner-mode=off", "server.address=127.0.0.1", "server.port=0",
                        "bank.database=bank" + port, "spring.jpa.hibernate.ddl-auto=none",
                        "spring.artemis.mode=embedded", "spring.artemis.embedded.queues=orders,receipts",
                        "redislock.connection.url=redis://127.0.0.1:" + port, "redislock.command-timeout=30s",
                        "redislock.wait-at-most=1m", "redislock.drain-timeout=1m")
                .run(arguments);
    }

    <T> T bean(Class<T> type) {
        return context.getBean(type);
    }

    void publish(Object event) {
        context.publishEvent(event);
    }

    long openAccount() {
        long id = LAST_ACCOUNT.incrementAndGet();
        bean(JdbcTemplate.class).update("INSERT INTO account VALUES (?, 0)", id);
        return id;
    }

    long balance(long id) {
        return bean(Accounts.class).find(id).balance();
    }

    /** Completes with the body of a successful response. */
    CompletableFuture<String> post(String path) {
        URI uri = URI.create("http://127.0.0.1:" + context.getEnvironment().getProperty("local.server.port") + path);
        var request = HttpRequest.newBuilder(uri).timeout(PATIENCE).POST(HttpRequest.BodyPublishers.noBody()).build();
        return HTTP.sendAsync(request, HttpResponse.BodyHandlers.ofString()).thenApply(response -> {
            assertThat(response.statusCode()).as(response.body()).isEqualTo(200);
            return response.body();
        });
    }

    CompletableFuture<String> request(Callable<?> handler) {
        return post(bean(ScriptedController.class).register(handler));
    }

    @Override
    public void close() {
        context.close();
    }
}
