package io.redislock.spring.boot.support;

import io.redislock.spring.boot.LocalWeb;
import io.redislock.testsupport.RedisServer;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ApplicationContextInitializer;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.transaction.annotation.EnableTransactionManagement;

/** A WebFlux application on the shared Redis, with the beans that a test registers. */
@Configuration(proxyBeanMethods = false)
@EnableAutoConfiguration
@EnableTransactionManagement
@Import(LocalWeb.class)
public class WebFluxApplication {

    public static ConfigurableApplicationContext start(ApplicationContextInitializer<GenericApplicationContext> beans,
            String... properties) {
        return new SpringApplicationBuilder(WebFluxApplication.class)
                .initializers(beans)
                .properties("server.address=127.0.0.1", "server.port=0", "spring.main.banner-mode=off",
                        "spring.data.redis.url=" + RedisServer.shared().uri(), "redislock.command-timeout=1m",
                        "spring.data.redis.repositories.enabled=false", "redislock.key-prefix=",
                        "spring.autoconfigure.exclude=org.redisson.spring.starter.RedissonAutoConfigurationV2,"
                                + "org.redisson.spring.starter.RedissonAutoConfigurationV4")
                .properties(properties)
                .run();
    }
}
