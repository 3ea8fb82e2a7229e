package io.redislock.benchmarks.load;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.netty.DisposableServer;
import reactor.netty.http.server.HttpServer;

class HttpLoadTest {

    private final Set<String> paths = ConcurrentHashMap.newKeySet();

    @AutoClose("disposeNow")
    private final DisposableServer server = HttpServer.create().host("127.0.0.1").port(0)
            .route(routes -> routes.get("/items/{id}", (request, response) -> {
                paths.add(request.uri());
                return response.sendString(Mono.just("fine"));
            }))
            .bindNow();

    @AutoClose
    private final HttpLoad load = new HttpLoad(server.port(), 4, "fine");

    @Test
    void everyScheduledRequestIsSentWithItsOwnId() {
        assertThat(load.latencies("items", 200, 0.25)).hasSize(50).allMatch(millis -> millis > 0);
        assertThat(paths).hasSize(50);
    }

    @Test
    void anErrorResponseFailsTheLoad() {
        assertThatThrownBy(() -> load.perSecond("missing", 0.01)).hasMessageContaining("/missing: HTTP/1.1 404");
    }
}
