package io.redislock.spring.boot;

import static io.redislock.spring.boot.LocalWeb.get;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.jayway.jsonpath.JsonPath;
import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.web.reactive.function.server.RouterFunction;
import org.springframework.web.reactive.function.server.RouterFunctions;
import org.springframework.web.reactive.function.server.ServerResponse;
import reactor.core.publisher.Mono;

/** A whole service on WebFlux with Actuator, which has this starter among its dependencies and does nothing for it. */
@ExtendWith(OutputCaptureExtension.class)
class ServiceTest {

    private static final LockOptions PATIENT = LockOptions.defaults().commandTimeout(Await.PATIENCE);
    private static final String WITHOUT_WEB = "--spring.main.web-application-type=none";

    private static EmbeddedRedis redis;
    private static ConfigurableApplicationContext service;

    @BeforeAll
    static void start() {
        redis = EmbeddedRedis.start();
        service = service("--redislock.command-timeout=2s");
    }

    @AfterAll
    static void end() {
        service.close();
        redis.close();
    }

    @Test
    void beansOfTheServiceUseLocks() {
        assertThat(service.getBean(Payments.class).charge("123").block(Await.PATIENCE)).isEqualTo("receipt for 123");
    }

    @Test
    void locksAreCountedInTheMetersOfTheService() throws Exception {
        ReactiveRedisLocks locks = service.getBean(ReactiveRedisLocks.class);
        locks.withLock("service:1", PATIENT.name("counted"), lock -> Mono.just("done")).block(Await.PATIENCE);

        HttpResponse<String> answer = get(service,
                "/actuator/metrics/redislock.acquire?tag=outcome:acquired&tag=lock:counted");

        assertThat(answer.statusCode()).isEqualTo(200);
        assertThat(JsonPath.<Double>read(answer.body(), "$.measurements[0].value")).isEqualTo(1.0);
    }

    @Test
    void healthIsUpAndToldInItsOwnWords() {
        long begun = System.nanoTime();
        HttpResponse<String> answer = await().atMost(Await.PATIENCE)
                .until(() -> get(service, "/actuator/health/redislock"), health -> health.statusCode() == 200);
        int requestMillis = (int) Duration.ofNanos(System.nanoTime() - begun).toMillis();

        assertThat(JsonPath.<String>read(answer.body(), "$.status")).isEqualTo("UP");
        assertThat(JsonPath.<Integer>read(answer.body(), "$.details.answeredInMillis")).isBetween(0, requestMillis);
        assertThat(JsonPath.<String>read(answer.body(), "$.details.notifications")).isEqualTo("client tracking");
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void healthIsDownWithinTheCommandTimeoutWhileRedisDoesNotAnswer() throws Exception {
        redis.pause();
        try {
            long begun = System.nanoTime();
            HttpResponse<String> answer = get(service, "/actuator/health/redislock");

            assertThat(Duration.ofNanos(System.nanoTime() - begun)).isGreaterThanOrEqualTo(Duration.ofMillis(1_900));
            assertThat(answer.statusCode()).isEqualTo(503);
            assertThat(JsonPath.<String>read(answer.body(), "$.status")).isEqualTo("DOWN");
            assertThat(JsonPath.<String>read(answer.body(), "$.details.error"))
                    .contains("LockUnavailableException", "redislock-health", "within 2000 ms");
            assertThat(get(service, "/actuator/health/readiness").statusCode()).isEqualTo(503);
        } finally {
            redis.resume();
        }
        await().atMost(Await.PATIENCE).until(() -> get(service, "/actuator/health/redislock").statusCode() == 200);
        await().atMost(Await.PATIENCE).until(() -> get(service, "/actuator/health/readiness").statusCode() == 200);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void aFullRedisIsNamedInTheLogAndTheHealthDetailsButNotToClients(CapturedOutput output) throws Exception {
        try (RedisClient outside = RedisClient.create(redis.uri())) {
            RedisCommands<String, String> admin = outside.connect().sync();
            admin.configSet("maxmemory", "1");
            try {
                for (int order = 0; order < 3; order++) {
                    HttpResponse<String> refused = get(service, "/charge/" + order);
                    assertThat(refused.statusCode()).isEqualTo(503);
                    assertThat(refused.body()).contains("urn:redislock:unavailable").doesNotContain("OOM", "memory");
                }
                await().atMost(Await.PATIENCE).untilAsserted(() -> assertThat(output).containsOnlyOnce("OOM "));
                String health = get(service, "/actuator/health/redislock").body();
                assertThat(JsonPath.<String>read(health, "$.status")).isEqualTo("UP");
                assertThat(JsonPath.<Map<String, String>>read(health, "$.details.lastOutage"))
                        .containsOnlyKeys("cause", "lastFailure").extractingByKey("cause").asString().contains("OOM");
            } finally {
                admin.configSet("maxmemory", "0");
            }
        }
        Instant cured = Instant.now().truncatedTo(ChronoUnit.MILLIS);

        assertThat(get(service, "/charge/4").statusCode()).isEqualTo(200);
        await().atMost(Await.PATIENCE).untilAsserted(() -> assertThat(output).contains("Locks are available again"));
        assertThat(Instant.parse(JsonPath.<String>read(get(service, "/actuator/health/redislock").body(),
                "$.details.lastOutage.recovered"))).isAfterOrEqualTo(cured);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void healthCanBeSwitchedOffAlone() {
        try (ConfigurableApplicationContext without = service("--management.health.redislock.enabled=false",
                "--management.endpoint.health.group.readiness.include=readinessState", WITHOUT_WEB)) {
            assertThat(without.getBean(ReactiveRedisLocks.class)).isNotNull();
            assertThat(without.containsBean("redislockHealthContributor")).isFalse();
        }
        assertThat(service.containsBean("redislockHealthContributor")).isTrue();
    }

    @Test
    void locksOfTheServiceAreShownWithoutTheValuesThatReleaseThem() throws Exception {
        RedisLock lock = service.getBean(ReactiveRedisLocks.class)
                .acquire("shown/1", PATIENT.fenced()).block(Await.PATIENCE);

        String all = get(service, "/actuator/redislocks").body();
        String one = get(service, "/actuator/redislocks/shown/1").body();

        assertThat(JsonPath.<String>read(all, "$.held[0].key")).isEqualTo("shown/1");
        assertThat(JsonPath.<Long>read(all, "$.held[0].fencingToken")).isEqualTo(lock.fencingToken().getAsLong());
        assertThat(JsonPath.<String>read(one, "$.held.heldFor")).startsWith("PT");
        assertThat(all + one).doesNotContain(lock.value());
        lock.release().block(Await.PATIENCE);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void aServiceThatStartsWithoutRedisIsDownUntilRedisIsThere() throws Exception {
        EmbeddedRedis late = EmbeddedRedis.start();
        late.kill();
        try (late; ConfigurableApplicationContext waiting =
                service("--spring.data.redis.port=" + late.port(), "--redislock.fail-fast=false")) {
            HttpResponse<String> down = get(waiting, "/actuator/health/redislock");
            assertThat(down.statusCode()).isEqualTo(503);
            assertThat(down.body()).contains("was not reached since the application was started");

            late.restart();

            await().atMost(Await.PATIENCE)
                    .until(() -> get(waiting, "/actuator/health/redislock").statusCode() == 200);
        }
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void aServiceThatCannotReachRedisSaysSoInPlainWordsAndEnds(CapturedOutput output) {
        EmbeddedRedis gone = EmbeddedRedis.start();
        gone.kill();
        try (gone) {
            assertThatThrownBy(() -> service("--spring.data.redis.port=" + gone.port(), WITHOUT_WEB)).isNotNull();
        }
        assertThat(output).contains("APPLICATION FAILED TO START",
                "could not connect to Redis at 127.0.0.1:" + gone.port(), "redislock.fail-fast=false");
    }

    @Test
    void aBadValueIsToldWithItsPropertyAndWhereItIsFrom(CapturedOutput output) {
        assertThatThrownBy(() -> service("--redislock.expiry=2ms", WITHOUT_WEB)).isNotNull();
        assertThat(output).contains("APPLICATION FAILED TO START", "redislock.expiry", "at least 3 ms",
                "commandLineArgs");
    }

    private static ConfigurableApplicationContext service(String... arguments) {
        return new SpringApplicationBuilder(Service.class)
                .properties("server.port=0", "spring.main.banner-mode=off",
                        "spring.data.redis.host=127.0.0.1", "spring.data.redis.port=" + redis.port(),
                        "spring.data.redis.repositories.enabled=false", "redislock.key-prefix=",
                        "spring.autoconfigure.exclude=org.redisson.spring.starter.RedissonAutoConfigurationV2,"
                                + "org.redisson.spring.starter.RedissonAutoConfigurationV4",
                        "management.endpoint.health.show-details=always",
                        "management.endpoint.health.probes.enabled=true",
                        "management.endpoint.health.group.readiness.include=readinessState,redislock",
                        "management.endpoints.web.exposure.include=health,metrics,redislocks")
                .run(arguments);
    }

    @Configuration(proxyBeanMethods = false)
    @EnableAutoConfiguration
    @Import({Payments.class, LocalWeb.class})
    static class Service {

        @Bean
        RouterFunction<ServerResponse> routes(Payments payments) {
            return RouterFunctions.route().GET("/charge/{order}", request ->
                    payments.charge(request.pathVariable("order")).flatMap(ServerResponse.ok()::bodyValue)).build();
        }

        @Bean
        Bank bank() {
            return orderId -> Mono.just("receipt for " + orderId);
        }
    }
}
