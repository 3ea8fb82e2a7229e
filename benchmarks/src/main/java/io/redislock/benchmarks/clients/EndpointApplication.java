package io.redislock.benchmarks.clients;

import io.redislock.spring.boot.Locked;
import org.springframework.boot.Banner;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Mono;

/** A WebFlux service with Actuator. Its routes do the same GET: without a lock, with ours, and with Redisson's. */
@EnableAutoConfiguration
@RestController
public class EndpointApplication {

    /** The body of every response. */
    public static final String VALUE = "in stock";

    private static final String KEY = "benchmark:stock";

    private final ReactiveStringRedisTemplate redis;
    private final LockClient redisson;

    EndpointApplication(ReactiveStringRedisTemplate redis, LockClient redisson) {
        this.redis = redis;
        this.redisson = redisson;
    }

    /** Starts it on a free port of the loopback interface, which it returns. It runs until the JVM ends. */
    public static int start(String redis, LockClient redisson) {
        ConfigurableApplicationContext application = new SpringApplicationBuilder(EndpointApplication.class)
                .web(WebApplicationType.REACTIVE).bannerMode(Banner.Mode.OFF)
                .initializers(context -> context.getBeanFactory().registerSingleton("redisson", redisson))
                .properties("spring.data.redis.url=" + redis, "server.address=127.0.0.1", "server.port=0").run();
        application.getBean(ReactiveStringRedisTemplate.class).opsForValue().set(KEY, VALUE).block();
        return application.getEnvironment().getRequiredProperty("local.server.port", Integer.class);
    }

    @GetMapping("/unlocked/{id}")
    public Mono<String> unlocked(@PathVariable String id) {
        return read();
    }

    @GetMapping("/reactive-redis-lock/{id}")
    @Locked("'benchmark:reactive-redis-lock:item:' + #id")
    public Mono<String> locked(@PathVariable String id) {
        return read();
    }

    @GetMapping("/redisson/{id}")
    public Mono<String> lockedByRedisson(@PathVariable String id) {
        return redisson.withLock(LockLibrary.REDISSON.key("item:" + id), Mono.defer(this::read));
    }

    private Mono<String> read() {
        return redis.opsForValue().get(KEY);
    }
}
