package io.redislock.spring.boot.guide;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Locked;
import java.time.Duration;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Mono;

// snippet: guide-demo
@RestController
class DemoController {

    private final ReactiveRedisLocks locks;

    DemoController(ReactiveRedisLocks locks) {
        this.locks = locks;
    }

    @PostMapping("/explicit/{id}")
    public Mono<String> explicit(@PathVariable String id) {
        return locks.withLock("demo:" + id, lock -> work());
    }

    @PostMapping("/annotated/{id}")
    @Locked("'demo:' + #id")
    public Mono<String> annotated(@PathVariable String id) {
        return work();
    }

    private static Mono<String> work() {
        return Mono.delay(Duration.ofSeconds(1)).thenReturn("done");
    }
}
// end
