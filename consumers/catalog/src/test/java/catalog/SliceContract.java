package catalog;

import static org.mockito.Mockito.when;

import io.redislock.test.InMemoryLocks;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.context.ApplicationContext;
import org.springframework.test.context.bean.override.mockito.MockitoBean;
import org.springframework.test.web.reactive.server.WebTestClient;
import reactor.core.publisher.Mono;

abstract class SliceContract {

    @MockitoBean
    private Books books;

    @Test
    void controllerIsLocked(@Autowired InMemoryLocks locks, ApplicationContext context) {
        WebTestClient client = CatalogTest.clientOf(context);
        when(books.findById(1L)).thenReturn(Mono.empty());
        locks.makeBusy("book:2");

        client.post().uri("/books/1/loans").exchange().expectStatus().isOk();
        client.post().uri("/books/2/loans").exchange().expectStatus().isEqualTo(409);
    }
}
