package catalog;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.cache.CacheManager;
import org.springframework.cache.caffeine.CaffeineCacheManager;
import org.springframework.context.ApplicationContext;
import org.springframework.test.web.reactive.server.WebTestClient;

/** The application's own tests, which know nothing of Redis or locks. */
@SpringBootTest
class CatalogTest {

    private final WebTestClient client;

    CatalogTest(ApplicationContext context) {
        client = clientOf(context);
    }

    static WebTestClient clientOf(ApplicationContext context) {
        return WebTestClient.bindToApplicationContext(context).configureClient().responseTimeout(Duration.ofMinutes(1))
                .codecs(codecs -> codecs.defaultCodecs().maxInMemorySize(-1)).build();
    }

    @Test
    void loanTakesACopy() {
        client.post().uri("/books/1/loans").exchange().expectBody(Book.class).isEqualTo(new Book(1L, 9));
    }

    @Test
    void samplesAreCachedInCaffeine(@Autowired BookController controller, @Autowired CacheManager caches) {
        assertThat(controller.sample(1)).isSameAs(controller.sample(1));
        assertThat(caches).isInstanceOf(CaffeineCacheManager.class);
    }

    @Test
    void applicationIsHealthy() {
        client.get().uri("/actuator/health").exchange().expectStatus().isOk();
    }
}
