package catalog;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import java.io.IOException;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.cache.CacheManager;
import org.springframework.cache.caffeine.CaffeineCacheManager;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.test.web.reactive.server.WebTestClient;
import redis.embedded.RedisServer;
import redis.embedded.ports.EphemeralPortProvider;

@ExtendWith(OutputCaptureExtension.class)
class ProductionTest {

    @Test
    void requestIsLockedOnRedisAndNothingElseUsesIt(CapturedOutput log) throws IOException {
        int port = new EphemeralPortProvider().next();
        RedisServer redis = RedisServer.builder().port(port).setting("requirepass hunter2").build();
        String url = "redis://:hunter2@127.0.0.1:" + port;
        redis.start();
        try (RedisClient outside = RedisClient.create(url);
                ConfigurableApplicationContext context = SpringApplication.run(Catalog.class, "--server.port=0",
                        "--server.address=127.0.0.1", "--redislock.in-memory=false", "--LOCK_REDIS_URL=" + url,
                        "--redislock.command-timeout=30s")) {
            WebTestClient client = CatalogTest.clientOf(context);
            outside.connect().sync().set("book:2", "another instance");

            client.post().uri("/books/1/loans").exchange().expectBody(Book.class).isEqualTo(new Book(1L, 9));
            client.post().uri("/books/2/loans").exchange().expectStatus().isEqualTo(409);

            assertThat(context.getBean(CacheManager.class)).isInstanceOf(CaffeineCacheManager.class);
            assertThat(read(client, "health")).contains("\"redislock\"").doesNotContain("\"redis\"");
            assertThat(read(client, "metrics")).contains("redislock.");
            assertThat(Stream.of("health", "env", "configprops", "beans", "conditions"))
                    .noneMatch(endpoint -> read(client, endpoint).contains("hunter2"));
        } finally {
            redis.stop();
        }
        assertThat(log).doesNotContain("hunter2", " ERROR ");
    }

    private static String read(WebTestClient client, String endpoint) {
        return client.get().uri("/actuator/" + endpoint).exchange().expectStatus().isOk().expectBody(String.class)
                .returnResult().getResponseBody();
    }
}
