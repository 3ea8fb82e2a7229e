package shop;

import io.redislock.spring.boot.Locked;
import java.time.Duration;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Mono;

/** An endpoint that sets no option and does not retry. */
@RestController
class Stock {

    @PostMapping("/stock/{id}")
    @Locked("'stock:' + #id")
    public Mono<String> count(@PathVariable String id) {
        return Mono.delay(Duration.ofMillis(200)).thenReturn("counted " + id);
    }
}
