package io.redislock.spring.boot.setup;

import io.lettuce.core.RedisClient;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Locked;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ApplicationContextInitializer;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.transaction.TransactionStatus;
import reactor.core.publisher.Mono;

/** The application of {@link BareClassPathTest}. Starts once for each set of beans, and prints what happens. */
@Configuration(proxyBeanMethods = false)
@EnableAutoConfiguration
public class BareClassPathApplication {

    private static final String EXCLUDED =
            "--spring.autoconfigure.exclude=io.redislock.spring.boot.RedisLockAutoConfiguration";

    public static void main(String[] args) {
        try (RedisClient redis = RedisClient.create(args[0])) {
            start("own locks", context -> {
                context.registerBean(Job.class);
                context.registerBean(ReactiveRedisLocks.class, () -> ReactiveRedisLocks.create(redis));
            });
            start("excluded for own locks", context -> {
                context.registerBean(Job.class);
                context.registerBean(ReactiveRedisLocks.class, () -> ReactiveRedisLocks.create(redis));
            }, EXCLUDED);
        }
        start("no locks", context -> context.registerBean(Job.class));
        start("excluded", context -> context.registerBean(Job.class), EXCLUDED);
        start("unreadable", context -> context.getBeanFactory().registerSingleton("it", new Unreadable()));
        start("unreadable and locked", context -> context.getBeanFactory().registerSingleton("it", new Both()));
    }

    private static void start(String name, ApplicationContextInitializer<GenericApplicationContext> beans,
            String... arguments) {
        try (ConfigurableApplicationContext context = new SpringApplicationBuilder(BareClassPathApplication.class)
                .web(WebApplicationType.NONE).initializers(beans).run(arguments)) {
            Job job = context.getBeanProvider(Job.class).getIfAvailable();
            System.out.println(name + ": " + (job == null ? "started" : "locked " + job.run().block()));
        } catch (RuntimeException failed) {
            System.out.println(name + ": " + failed.getMessage());
        }
    }

    static class Job {

        @Locked("'bare:' + T(java.util.UUID).randomUUID()")
        Mono<Boolean> run() {
            return RedisLock.current().hasElement();
        }
    }

    static class Unreadable {

        void use(TransactionStatus missing) {
        }
    }

    static class Both {

        @Locked("'bare'")
        Mono<Void> use(TransactionStatus missing) {
            return Mono.empty();
        }
    }
}
