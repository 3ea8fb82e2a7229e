package io.redislock.benchmarks.clients;

import io.redislock.spring.boot.Locked;
import org.springframework.boot.Banner;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import reactor.core.publisher.Mono;

/** A Spring Boot application with Actuator, the starter and one locked method. */
@EnableAutoConfiguration
public class LockedApplication {

    /** Starts it with these properties, and otherwise with the defaults. */
    public static ConfigurableApplicationContext start(String redis, String... properties) {
        return new SpringApplicationBuilder(LockedApplication.class).web(WebApplicationType.NONE)
                .bannerMode(Banner.Mode.OFF).registerShutdownHook(false).initializers(FixtureProperties::hideFrom)
                .properties("spring.data.redis.url=" + redis, "redislock.key-prefix=").properties(properties).run();
    }

    @Locked("'benchmark:reactive-redis-lock:order:' + #id")
    public Mono<Boolean> charge(String id) {
        return Mono.just(true);
    }
}
