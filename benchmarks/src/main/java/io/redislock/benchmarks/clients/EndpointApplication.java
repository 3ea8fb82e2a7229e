package io.redislock.benchmarks.clients;

import io.redislock.spring.boot.Locked;
import java.util.List;
import java.util.stream.IntStream;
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

/** A WebFlux service with Actuator. It has each route without a lock, with ours, and with Redisson's. */
@EnableAutoConfiguration
@RestController
public class EndpointApplication {

    /** One record of a large response. */
    public record Item(long id, String name, String description, double price, int stock, boolean available) {
    }

    record RedissonClients(LockClient reduced, LockClient defaults) {
    }

    private static final String VALUE = "in stock";
    private static final String KEY = "benchmark:stock";
    private static final List<Item> ITEMS = IntStream.range(0, 1_000)
            .mapToObj(i -> new Item(i, "Item " + i, "The description of item " + i, i * 1.07, i % 50, i % 50 > 0))
            .toList();

    private final ReactiveStringRedisTemplate redis;
    private final RedissonClients redisson;

    EndpointApplication(ReactiveStringRedisTemplate redis, RedissonClients redisson) {
        this.redis = redis;
        this.redisson = redisson;
    }

    /** Starts it on a free port of the loopback interface, which it returns. It runs until the JVM ends. */
    public static int start(String redis, LockClient reducedRedisson, LockClient defaultRedisson) {
        RedissonClients redisson = new RedissonClients(reducedRedisson, defaultRedisson);
        ConfigurableApplicationContext application = new SpringApplicationBuilder(EndpointApplication.class)
                .web(WebApplicationType.REACTIVE).bannerMode(Banner.Mode.OFF)
                .initializers(context -> context.getBeanFactory().registerSingleton("redisson", redisson))
                .properties("spring.data.redis.url=" + redis, "server.address=127.0.0.1", "server.port=0",
                        "redislock.key-prefix=").run();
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
        return redisson.reduced().withLock(LockLibrary.REDISSON.key("item:" + id), Mono.defer(this::read));
    }

    @GetMapping("/redisson-default/{id}")
    public Mono<String> lockedByDefaultRedisson(@PathVariable String id) {
        return redisson.defaults().withLock(LockLibrary.REDISSON_DEFAULT.key("item:" + id), Mono.defer(this::read));
    }

    @GetMapping("/json/unlocked/{id}")
    public Mono<List<Item>> unlockedItems(@PathVariable String id) {
        return Mono.just(ITEMS);
    }

    @GetMapping("/json/reactive-redis-lock/{id}")
    @Locked("'benchmark:reactive-redis-lock:item:' + #id")
    public Mono<List<Item>> lockedItems(@PathVariable String id) {
        return Mono.just(ITEMS);
    }

    @GetMapping("/json/redisson/{id}")
    public Mono<List<Item>> itemsLockedByRedisson(@PathVariable String id) {
        return redisson.reduced().withLock(LockLibrary.REDISSON.key("item:" + id), Mono.just(ITEMS));
    }

    @GetMapping("/json/redisson-default/{id}")
    public Mono<List<Item>> itemsLockedByDefaultRedisson(@PathVariable String id) {
        return redisson.defaults().withLock(LockLibrary.REDISSON_DEFAULT.key("item:" + id), Mono.just(ITEMS));
    }

    private Mono<String> read() {
        return redis.opsForValue().get(KEY);
    }
}
