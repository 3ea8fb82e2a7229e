package io.redislock.spring.boot;

import java.net.http.HttpResponse;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Mono;

/** The application of {@link AheadOfTimeTest}: starts, prints what it answers to three requests, and ends. */
@Configuration(proxyBeanMethods = false)
@EnableAutoConfiguration
@Import({AheadOfTimeService.Orders.class, AheadOfTimeService.Payments.class, AheadOfTimeService.Relay.class,
    LocalWeb.class})
public class AheadOfTimeService {

    public static void main(String[] args) throws Exception {
        try (ConfigurableApplicationContext service = new SpringApplicationBuilder(AheadOfTimeService.class)
                .properties("server.port=0", "spring.data.redis.repositories.enabled=false",
                        "spring.autoconfigure.exclude=org.redisson.spring.starter.RedissonAutoConfigurationV2,"
                                + "org.redisson.spring.starter.RedissonAutoConfigurationV4",
                        "management.endpoints.web.exposure.include=redislocks")
                .run(args)) {
            for (String path : List.of("/orders/7", "/orders/busy", "/actuator/redislocks/order:7")) {
                HttpResponse<String> answer = LocalWeb.get(service, path);
                System.out.println(path + ": " + answer.statusCode() + " " + answer.body());
            }
            System.out.println("has a term: " + service.getBean(Relay.class).hasTerm.get(30, TimeUnit.SECONDS));
        }
    }

    /** Its type hides the annotation from the processing. */
    @Bean
    static Supplier<Mono<Void>> hiddenJob(@Value("${hide:false}") boolean hide) {
        return hide ? new HiddenJob() : Mono::empty;
    }

    static class HiddenJob implements Supplier<Mono<Void>> {

        @Override
        @Locked("'job'")
        public Mono<Void> get() {
            return Mono.empty();
        }
    }

    static class Relay {

        private final CompletableFuture<Boolean> hasTerm = new CompletableFuture<>();

        @Leader("${relay:aot-relay}")
        Mono<Void> relayForever() {
            return RedisLock.current().hasElement().doOnNext(hasTerm::complete).then(Mono.never());
        }
    }

    record Order(String id) {
    }

    @RestController
    static class Orders {

        private final Payments payments;

        Orders(Payments payments) {
            this.payments = payments;
        }

        @GetMapping("/orders/{id}")
        Mono<Boolean> pay(@PathVariable String id) {
            return payments.pay(new Order(id));
        }
    }

    static class Payments {

        private final ObjectProvider<ReactiveRedisLocks> provider; // there are none when locks are disabled

        Payments(ObjectProvider<ReactiveRedisLocks> provider) {
            this.provider = provider;
        }

        /** Whether the order is locked. The order "busy" wants its lock once more. */
        @Locked(value = "'order:' + #order.id", waitAtMost = "${wait}")
        Mono<Boolean> pay(Order order) {
            ReactiveRedisLocks locks = provider.getObject();
            String key = "order:" + order.id();
            return order.id().equals("busy") ? locks.withLock(key, locks.defaults().noWait(), lock -> Mono.just(true))
                    : locks.query(key).hasElement();
        }
    }
}
