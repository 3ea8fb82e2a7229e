package io.redislock.spring.boot.caches;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisServer;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.springframework.context.ApplicationContext;
import org.springframework.dao.DataAccessException;
import org.springframework.dao.QueryTimeoutException;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

class ReportsTest {

    private final String id = UUID.randomUUID().toString();
    private final AtomicInteger builds = new AtomicInteger();
    private final Supplier<Mono<String>> counted = () -> Mono.just("report " + builds.incrementAndGet());

    @Test
    void eachTenantsReportIsBuiltOnce() {
        Contexts.on(RedisServer.shared()).run(context -> {
            Reports reports = reports(context, counted);
            for (String tenant : List.of("anna", "ben", "anna")) {
                Mono<String> call = reports.report(tenant, id);

                assertThat(Flux.range(0, 20).flatMap(caller -> call).collectList().block(PATIENCE)).hasSize(20)
                        .containsOnly(tenant.equals("anna") ? "report 1 of anna" : "report 2 of ben");
            }
        });
    }

    @Test
    void callerAfterAnEvictionGetsNothingFromTheRunningFlight() {
        Contexts.on(RedisServer.shared()).run(context -> {
            Sinks.One<String> old = Sinks.one();
            Reports reports = reports(context, () -> builds.incrementAndGet() == 1 ? old.asMono() : Mono.just("new"));
            CompletableFuture<String> before = reports.currentReport("anna", id).toFuture();
            Await.until("the build begins", () -> builds.get() == 1);

            reports.evict("anna", id).block(PATIENCE);

            assertThat(reports.currentReport("anna", id).block(PATIENCE)).isEqualTo("new of anna");
            old.tryEmitValue("old");
            assertThat(before).succeedsWithin(PATIENCE).isEqualTo("old of anna");
            assertThat(reports.currentReport("anna", id).block(PATIENCE)).isEqualTo("new of anna");
        });
    }

    @Test
    void missWithoutLocksFailsOrComputesAnyway() {
        Contexts.on(RedisServer.shared()).run(context -> {
            Reports reports = reports(context, counted);
            reports.report("anna", id).block(PATIENCE);
            reports.locks().close().block(PATIENCE);

            assertThat(reports.report("anna", id).block(PATIENCE)).isEqualTo("report 1 of anna");
            assertThatThrownBy(() -> reports.report("ben", id).block(PATIENCE))
                    .isInstanceOf(LockUnavailableException.class);
            assertThat(reports.reportAtAnyCost("ben", id).block(PATIENCE)).isEqualTo("report 2 of ben");
        });
    }

    @Test
    void failureOfTheDatabaseIsNoReasonToComputeAgain() {
        try (EmbeddedRedis redis = EmbeddedRedis.start()) {
            Contexts.on(redis).run(context -> {
                AtomicInteger attempts = new AtomicInteger();
                Reports reports = reports(context, () -> Mono.error(
                        new QueryTimeoutException("attempt " + attempts.incrementAndGet())));

                assertThatThrownBy(() -> reports.reportAtAnyCost("anna", id).block(PATIENCE)).hasMessage("attempt 1");
            });
        }
    }

    @Test
    void callWithoutRedisFailsOrComputesAnyway() {
        try (EmbeddedRedis redis = EmbeddedRedis.start()) {
            redis.kill();
            Contexts.on(redis).withPropertyValues("redislock.fail-fast=false").run(context -> {
                Reports reports = reports(context, counted);

                assertThatThrownBy(() -> reports.report("anna", id).block(PATIENCE))
                        .isInstanceOf(DataAccessException.class);
                assertThat(reports.reportAtAnyCost("anna", id).block(PATIENCE)).isEqualTo("report 1 of anna");
            });
        }
    }

    private static Reports reports(ApplicationContext context, Supplier<Mono<String>> builder) {
        return new Reports(context.getBean(ReactiveRedisLocks.class),
                context.getBean(ReactiveStringRedisTemplate.class), builder);
    }
}
