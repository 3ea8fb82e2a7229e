package io.redislock.spring.boot.guide;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.r2dbc.spi.ConnectionFactories;
import io.r2dbc.spi.ConnectionFactory;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.io.IOException;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;
import org.springframework.r2dbc.core.DatabaseClient;
import reactor.core.publisher.Sinks;

/** The guide's recipes on two instances, with clients that disconnect and work that fails. */
@Tag("slow")
class GuideTest {

    private static final ControlledWork WORK = new ControlledWork();
    private static final ConnectionFactory DATABASE =
            ConnectionFactories.get("r2dbc:h2:mem:///guide?options=DB_CLOSE_DELAY=-1");

    private static EmbeddedRedis redis;
    private static ShopInstance first;
    private static ShopInstance second;

    @BeforeAll
    static void start() {
        DatabaseClient.create(DATABASE).sql(ShopInstance.documentedBlock("sql", "TABLE booking")).then()
                .block(PATIENCE);
        redis = EmbeddedRedis.start();
        first = new ShopInstance(redis, DATABASE, WORK);
        second = new ShopInstance(redis, DATABASE, WORK);
    }

    @AfterAll
    static void end() {
        first.close();
        second.close();
        redis.close();
    }

    @AfterEach
    void nothingElseRan() {
        assertThat(WORK.unexpectedRuns()).isZero();
    }

    @Test
    void paymentOutlastsItsClientAndIsChargedOnce() throws Exception {
        AutoCloseable client = first.postAndLeave("/orders/1/payment");
        Sinks.One<String> charge = WORK.awaitNextRun();
        client.close();

        HttpResponse<String> busy = second.post("/orders/1/payment").join();
        assertThat(busy.statusCode()).isEqualTo(409);
        assertThat(busy.headers().firstValue("Retry-After")).isPresent();

        charge.tryEmitValue("receipt");
        Await.until("the release", () -> !template().hasKey("shop:order:1").block(PATIENCE));
        assertOk(second.post("/orders/1/payment"), "receipt");
    }

    @Test
    void failedPaymentCanBeRepeatedAtOnce() {
        CompletableFuture<HttpResponse<String>> failing = first.post("/orders/2/payment");
        fail(WORK.awaitNextRun());
        assertThat(failing.join().statusCode()).isEqualTo(500);

        CompletableFuture<HttpResponse<String>> repeated = second.post("/orders/2/payment");
        WORK.awaitNextRun().tryEmitValue("receipt");
        assertOk(repeated, "receipt");
    }

    @Test
    void nothingIsChargedWhileRedisIsUnreachable() {
        redis.pause();
        try {
            HttpResponse<String> refused = first.post("/orders/3/payment").join();

            assertThat(refused.statusCode()).isEqualTo(503);
            assertThat(refused.headers().firstValue("Retry-After")).isPresent();
        } finally {
            redis.resume();
        }
        Await.until("the recovery", () -> first.post("/orders/paid/payment").join().statusCode() == 200);
    }

    @Test
    void reportIsBuiltOnceAlthoughItsFirstCallerLeaves() throws Exception {
        AutoCloseable client = first.postAndLeave("/reports/1");
        Sinks.One<String> build = WORK.awaitNextRun();
        client.close();
        var callers = List.of(first.post("/reports/1"), second.post("/reports/1"), second.post("/reports/1"));
        second.awaitWaiter("rebuild:report:1");

        build.tryEmitValue("report");

        callers.forEach(caller -> assertOk(caller, "report"));
    }

    @Test
    void cachedMethodRunsOnceForBothInstances() {
        CompletableFuture<String> building = first.bean(Products.class).description("1").toFuture();
        Sinks.One<String> build = WORK.awaitNextRun();
        CompletableFuture<String> waiting = second.bean(Products.class).description("1").toFuture();
        second.awaitWaiter("cache:products::1");

        build.tryEmitValue("a chair");

        assertThat(building).succeedsWithin(PATIENCE).isEqualTo("a chair");
        assertThat(waiting).succeedsWithin(PATIENCE).isEqualTo("a chair");
    }

    @Test
    void otherInstanceBuildsAfterAFailedBuild() {
        CompletableFuture<HttpResponse<String>> failing = first.post("/reports/2");
        Sinks.One<String> build = WORK.awaitNextRun();
        CompletableFuture<HttpResponse<String>> waiting = second.post("/reports/2");
        second.awaitWaiter("rebuild:report:2");

        fail(build);
        WORK.awaitNextRun().tryEmitValue("report");

        assertThat(failing.join().statusCode()).isEqualTo(500);
        assertOk(waiting, "report");
        assertOk(first.post("/reports/2"), "report");
    }

    @ParameterizedTest
    @ValueSource(strings = {"invoices", "archive"})
    void cronJobRunsOnceForItsTick(String job) {
        WORK.toInvoice.add("0");
        Runnable ended = first.triggerJob(job);
        Sinks.One<String> run = WORK.awaitNextRun();
        second.triggerJob(job);

        run.tryEmitValue("done");

        ended.run();
        assertThat(template().keys("shop:" + job + ":tick:*Z").collectList().block(PATIENCE)).hasSize(2);
    }

    @Test
    void outboxRunsOnOneInstanceAtATime() {
        for (ShopInstance runner : List.of(first, second)) {
            Runnable ended = runner.triggerJob("outbox");
            Sinks.One<String> run = WORK.awaitNextRun();
            (runner == first ? second : first).triggerJob("outbox").run();
            run.tryEmitValue("done");
            ended.run();
        }
    }

    @ParameterizedTest
    @CsvSource({"prices, shop:prices, 5", "cleanup, shop:cleanup, 5"})
    void jobRunsOncePerPeriodWhetherItFailsOrNot(String job, String pacingKey, long minutes) {
        for (ShopInstance runner : List.of(first, second)) {
            ShopInstance other = runner == first ? second : first;
            Runnable ended = runner.triggerJob(job);
            Sinks.One<String> run = WORK.awaitNextRun();
            other.triggerJob(job).run();
            if (runner == first) {
                fail(run);
            } else {
                run.tryEmitValue("done");
            }
            ended.run();

            other.triggerJob(job).run();
            runner.triggerJob(job).run();

            assertThat(template().getExpire(pacingKey).block(PATIENCE))
                    .isBetween(Duration.ofMinutes(minutes - 1), Duration.ofMinutes(minutes));
            template().delete(pacingKey).block(PATIENCE); // the period passes
        }
    }

    @Test
    void bookingOutlastsItsClientAndCommitsBeforeTheNextOneReads() throws Exception {
        AutoCloseable client = first.postAndLeave("/rooms/1");
        Sinks.One<String> invoice = WORK.awaitNextRun();
        client.close();
        CompletableFuture<HttpResponse<String>> rival = second.post("/rooms/1");
        second.awaitWaiter("room:1");

        invoice.tryEmitEmpty();

        assertOk(rival, "false");
    }

    @Test
    void failedBookingRollsBackBeforeTheNextOneReads() {
        CompletableFuture<HttpResponse<String>> failing = first.post("/rooms/2");
        Sinks.One<String> invoice = WORK.awaitNextRun();
        CompletableFuture<HttpResponse<String>> rival = second.post("/rooms/2");
        second.awaitWaiter("room:2");

        fail(invoice);
        WORK.awaitNextRun().tryEmitEmpty();

        assertThat(failing.join().statusCode()).isEqualTo(500);
        assertOk(rival, "true");
    }

    /** With a checked exception, after which Spring would commit by default. */
    private static void fail(Sinks.One<String> run) {
        run.tryEmitError(new IOException("The work fails"));
    }

    private static void assertOk(CompletableFuture<HttpResponse<String>> response, String body) {
        assertThat(response.join()).returns(200, HttpResponse::statusCode).returns(body, HttpResponse::body);
    }

    private static ReactiveStringRedisTemplate template() {
        return second.bean(ReactiveStringRedisTemplate.class);
    }
}
