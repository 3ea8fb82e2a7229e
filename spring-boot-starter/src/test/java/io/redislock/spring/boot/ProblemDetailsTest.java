package io.redislock.spring.boot;

import java.lang.reflect.Proxy;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.Map;

import com.jayway.jsonpath.JsonPath;
import io.redislock.LockLoss;
import io.redislock.LockLostException;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockUnavailableException;
import io.redislock.test.InMemoryLocks;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.annotation.Order;
import org.springframework.core.codec.CharSequenceEncoder;
import org.springframework.http.HttpStatus;
import org.springframework.http.codec.EncoderHttpMessageWriter;
import org.springframework.mock.http.server.reactive.MockServerHttpRequest;
import org.springframework.mock.web.server.MockServerWebExchange;
import org.springframework.util.ClassUtils;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.reactive.function.server.RouterFunction;
import org.springframework.web.reactive.function.server.RouterFunctions;
import org.springframework.web.reactive.function.server.ServerResponse;
import org.springframework.web.server.ServerWebExchange;
import org.springframework.web.server.WebExceptionHandler;
import org.springframework.web.server.WebFilter;
import reactor.core.Exceptions;
import reactor.core.publisher.Mono;

import static io.redislock.spring.boot.LocalWeb.get;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

/** What a WebFlux application answers when a request fails because of a lock. */
class ProblemDetailsTest {

    private static final Map<String, RuntimeException> FAILURES = Map.of(
            "busy", new LockNotAcquiredException("order:1", 1, Duration.ZERO, Duration.ofSeconds(6), null),
            "unavailable", new LockUnavailableException("order:1", "Redis did not answer", null, false),
            "lost", new LockLostException("order:1", LockLoss.EXPIRED),
            "revoked", new LockLostException("order:1", LockLoss.MAX_HOLD_REACHED, true),
            "retried", Exceptions.retryExhausted("Retries exhausted: 3/3",
                    new LockNotAcquiredException("order:1", 1, Duration.ZERO, null, null)),
            "innerBusy", fromWork(new LockNotAcquiredException("order:1", 1, Duration.ZERO, null, null)),
            "innerUnavailable", fromWork(new LockUnavailableException("order:1", "Redis did not answer", null, false)),
            "other", new IllegalStateException("not about a lock"));

    private static final String SINCE_BOOT_4 = "org.springframework.boot.webflux.error.ErrorWebExceptionHandler";
    private static final String BEFORE_BOOT_4 = "org.springframework.boot.web.reactive.error.ErrorWebExceptionHandler";

    private static ConfigurableApplicationContext application;

    @BeforeAll
    static void start() {
        application = application().run();
    }

    @AfterAll
    static void end() {
        application.close();
    }

    @Test
    void busyIsAConflictUntilTheLeaseOfTheHolderHasEnded() throws Exception {
        HttpResponse<String> answer = get(application, "/controller/busy");

        assertThat(answer.statusCode()).isEqualTo(409);
        assertThat(answer.headers().firstValue("Content-Type")).hasValue("application/problem+json");
        assertThat(answer.headers().firstValueAsLong("Retry-After").orElseThrow()).isBetween(5L, 7L);
        assertThat(JsonPath.<String>read(answer.body(), "$.type")).isEqualTo("urn:redislock:busy");
    }

    @Test
    void onlyAnErrorFromInsideLockedWorkSaysThatWorkHasBegun() throws Exception {
        for (var inner : Map.of("innerBusy", 409, "innerUnavailable", 500).entrySet()) {
            HttpResponse<String> answer = get(application, "/controller/" + inner.getKey());
            assertThat(answer.statusCode()).isEqualTo(inner.getValue());
            assertThat(JsonPath.<Boolean>read(answer.body(), "$.workBegun")).isTrue();
        }
        assertThat(get(application, "/controller/busy").body()).doesNotContain("workBegun");
        assertThat(get(application, "/controller/unavailable").body()).doesNotContain("workBegun");
    }

    private static RuntimeException fromWork(RuntimeException failure) {
        new InMemoryLocks().withLock("outer", lock -> Mono.error(failure)).onErrorComplete().block();
        return failure;
    }

    @Test
    void exhaustedRetriesAreAnsweredLikeTheirLastError() throws Exception {
        assertThat(get(application, "/controller/retried").statusCode()).isEqualTo(409);
    }

    @Test
    void withoutRedisTheServiceIsUnavailable() throws Exception {
        HttpResponse<String> answer = get(application, "/controller/unavailable");

        assertThat(answer.statusCode()).isEqualTo(503);
        assertThat(answer.headers().firstValueAsLong("Retry-After").orElseThrow()).isBetween(2L, 3L);
        assertThat(JsonPath.<String>read(answer.body(), "$.type")).isEqualTo("urn:redislock:unavailable");
    }

    @Test
    void aLostLockIsAnErrorWithItsReasonAndIsNotToBeRepeated() throws Exception {
        HttpResponse<String> answer = get(application, "/controller/lost");

        assertThat(answer.statusCode()).isEqualTo(500);
        assertThat(answer.headers().firstValue("Retry-After")).isEmpty();
        assertThat(JsonPath.<String>read(answer.body(), "$.type")).isEqualTo("urn:redislock:lost");
        assertThat(JsonPath.<String>read(answer.body(), "$.reason")).isEqualTo("EXPIRED");
    }

    @Test
    void aRevokedLockDiffersOnlyInItsDetail() throws Exception {
        String answer = get(application, "/controller/revoked").body();

        assertThat(JsonPath.<String>read(answer, "$.detail")).startsWith("The lock was revoked");
        assertThat(JsonPath.<String>read(answer, "$.type")).isEqualTo("urn:redislock:lost");
        assertThat(JsonPath.<String>read(answer, "$.reason")).isEqualTo("MAX_HOLD_REACHED");
    }

    @Test
    void otherErrorsAreLeftToSpringBoot() throws Exception {
        HttpResponse<String> answer = get(application, "/controller/other");

        assertThat(answer.statusCode()).isEqualTo(500);
        assertThat(answer.headers().firstValue("Content-Type")).hasValue("application/json");
    }

    @ParameterizedTest
    @ValueSource(strings = {"/function/busy", "/body/busy", "/filter/busy"})
    void functionalEndpointsAndFiltersAreAnsweredForToo(String path) throws Exception {
        assertThat(get(application, path).statusCode()).isEqualTo(409);
    }

    @Test
    void anAnswerThatHasBegunFailsWithTheErrorItself() {
        MockServerWebExchange exchange = MockServerWebExchange.from(MockServerHttpRequest.get("/"));
        exchange.getResponse().setComplete().block();

        assertThatThrownBy(() -> new LockProblems(List.of()).handle(exchange, FAILURES.get("busy")).block())
                .isSameAs(FAILURES.get("busy"));
    }

    @ParameterizedTest
    @CsvSource({"busy, 409, true", "unavailable, 503, true", "lost, 500, false"})
    void withoutAnEncoderForProblemsTheAnswerHasNoBody(String failure, int status, boolean retryAfter) {
        MockServerWebExchange exchange = MockServerWebExchange.from(MockServerHttpRequest.get("/"));
        exchange.getResponse().getHeaders().setContentLength(7);

        new LockProblems(List.of(new EncoderHttpMessageWriter<>(CharSequenceEncoder.allMimeTypes())))
                .handle(exchange, FAILURES.get(failure)).block();

        assertThat(exchange.getResponse().isCommitted()).isTrue();
        assertThat(exchange.getResponse().getStatusCode()).isEqualTo(HttpStatus.valueOf(status));
        assertThat(exchange.getResponse().getHeaders().getFirst("Retry-After") != null).isEqualTo(retryAfter);
        assertThat(exchange.getResponse().getHeaders().getContentType()).isNull();
        assertThat(exchange.getResponse().getHeaders().getContentLength()).isZero();
    }

    @Test
    void withoutProblemDetailsSpringBootAnswers() throws Exception {
        try (ConfigurableApplicationContext without = application().run("--redislock.problem-details=false")) {
            assertThat(get(without, "/controller/busy").statusCode()).isEqualTo(500);
        }
    }

    @Test
    void handlersOfTheApplicationComeFirst() throws Exception {
        try (ConfigurableApplicationContext own = application(BusyOrders.class, OwnHandler.class).run()) {
            assertThat(get(own, "/controller/busy").statusCode()).isEqualTo(423);
            assertThat(get(own, "/controller/lost").statusCode()).isEqualTo(418);
            assertThat(get(own, "/controller/unavailable").statusCode()).isEqualTo(503);
        }
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void aCatchAllAdviceCanPassTheErrorsOfLocksOn() throws Exception {
        try (ConfigurableApplicationContext own = application(CatchAllAdvice.class).run()) {
            assertThat(get(own, "/controller/other").body()).contains("Something went wrong");
            assertThat(get(own, "/controller/busy").statusCode()).isEqualTo(409);
            assertThat(get(own, "/controller/unavailable").statusCode()).isEqualTo(503);
            assertThat(get(own, "/controller/lost").body()).contains("urn:redislock:lost");
        }
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void aHandlerInPlaceOfSpringBootsGetsAllErrorsThatNoAdviceAnswers() throws Exception {
        Class<?> type = ClassUtils.resolveClassName(
                ClassUtils.isPresent(SINCE_BOOT_4, null) ? SINCE_BOOT_4 : BEFORE_BOOT_4, null);
        Object handler = Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type},
                (proxy, method, arguments) -> method.getName().equals("handle")
                        ? teapot((ServerWebExchange) arguments[0]) : method.invoke(this, arguments));

        try (ConfigurableApplicationContext own = application(BusyOrders.class).initializers(
                context -> context.getBeanFactory().registerSingleton("ownHandler", handler)).run()) {
            assertThat(get(own, "/filter/busy").statusCode()).isEqualTo(418);
            assertThat(get(own, "/controller/unavailable").statusCode()).isEqualTo(418);
            assertThat(get(own, "/controller/busy").statusCode()).isEqualTo(423);
        }
    }

    private static SpringApplicationBuilder application(Class<?>... more) {
        return new SpringApplicationBuilder(Web.class, LocalWeb.class).sources(more).properties(
                "server.port=0", "spring.main.banner-mode=off", "redislock.enabled=false",
                "spring.data.redis.repositories.enabled=false",
                "spring.autoconfigure.exclude=org.redisson.spring.starter.RedissonAutoConfigurationV2,"
                        + "org.redisson.spring.starter.RedissonAutoConfigurationV4");
    }

    private static Mono<Void> teapot(ServerWebExchange exchange) {
        exchange.getResponse().setStatusCode(HttpStatus.I_AM_A_TEAPOT);
        return exchange.getResponse().setComplete();
    }

    @Configuration(proxyBeanMethods = false)
    @EnableAutoConfiguration
    @RestController
    static class Web {

        @GetMapping("/controller/{failure}")
        Mono<String> fail(@PathVariable("failure") String failure) {
            return Mono.error(FAILURES.get(failure));
        }

        @Bean
        RouterFunction<ServerResponse> functions() {
            return RouterFunctions.route()
                    .GET("/function/busy", request -> Mono.error(FAILURES.get("busy")))
                    .GET("/body/busy", request -> ServerResponse.ok().body(fail("busy"), String.class))
                    .build();
        }

        @Bean
        WebFilter filter() {
            return (exchange, chain) -> exchange.getRequest().getPath().value().equals("/filter/busy")
                    ? Mono.error(FAILURES.get("busy")) : chain.filter(exchange);
        }
    }

    @Configuration(proxyBeanMethods = false)
    static class OwnHandler {

        @Bean
        @Order(-1)
        WebExceptionHandler ownHandler() {
            return (exchange, failure) -> failure instanceof LockLostException
                    ? teapot(exchange) : Mono.error(failure);
        }
    }
}
