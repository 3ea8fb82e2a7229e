package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;

import com.jayway.jsonpath.JsonPath;
import io.redislock.LocalHold;
import io.redislock.LockLostException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.support.WebFluxApplication;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.web.util.UriUtils;

/** Follows the runbook over HTTP: a stuck lock among three instances is traced and freed. */
@ExtendWith(OutputCaptureExtension.class)
class RunbookTest extends TransactionFixture {

    private static final String PATH = "/actuator/redislocks";

    @Test
    @Tag("slow")
    void lockWithAStuckCommitIsFreedWithoutALostUpdate(CapturedOutput log) throws Exception {
        try (ConfigurableApplicationContext holder = instance("redislock.instance-name=bank-1",
                        "redislock.revoke-endpoint=true");
                ConfigurableApplicationContext waiter = instance("spring.application.name=bank");
                ConfigurableApplicationContext observer = instance("redislock.revoke-endpoint=true")) {
            steps.pause("commit");
            CompletableFuture<?> stuck = holder.getBean(Accounts.class).lockedTransaction(work).toFuture();
            steps.awaitStart("commit");
            CompletableFuture<?> next = waiter.getBean(Accounts.class).lockedTransaction(work).toFuture();

            Await.until("the holder is named", () -> "bank-1".equals(read(observer, "GET", "$.holders[0].instance")));
            assertThat(read(observer, "GET", "$.holders[0].since")).asString().endsWith("Z");
            assertThat(read(holder, "GET", "$.held.waitsFor")).isEqualTo("COMMIT");
            assertThat(send(waiter, "DELETE").statusCode()).as("not enabled").isIn(404, 405);
            assertThat(read(observer, "DELETE", "$.revoked")).isEqualTo(false);
            Await.until("it names the holder", () -> send(observer, "DELETE").body().contains("\"bank-1\""));
            assertThat(send(holder, "DELETE").body()).isEqualTo("{\"revoked\":true,\"waitsFor\":\"COMMIT\"}");

            assertThat(stuck).failsWithin(Await.PATIENCE).withThrowableThat()
                    .withCauseInstanceOf(LockLostException.class).withMessageNotContaining("bank-1");
            assertThat(log).contains("was requested through Actuator by an anonymous user");
            assertThat(read(holder, "GET", "$.held.revoked")).isEqualTo(true);
            assertHeldDuring("commit", observer);
            assertThat(next).succeedsWithin(Await.PATIENCE);
            assertThat(steps.history()).isEqualTo("begin work commit begin2 work2 commit2 release");

            waiter.getBean(ReactiveRedisLocks.class).acquire(KEY).block();
            assertThat(read(waiter, "GET", "$.holders[0].instance")).asString().startsWith("bank@");
        }
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void revokedTransactionIsReleasedAfterItsRollback() {
        runner().withPropertyValues("redislock.expiry=10m").run(context -> {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            steps.pause("work", "rollback");
            context.getBean(Accounts.class).lockedTransaction(work).onErrorComplete().subscribe();
            steps.awaitStart("work");

            locks.revoke(KEY).block();

            assertThat(locks.holds()).extracting(LocalHold::waitsFor).containsExactly(LocalHold.Stage.ROLLBACK);
            steps.awaitStart("rollback");
            assertThat(locks.holds()).extracting(LocalHold::waitsFor).containsExactly(LocalHold.Stage.ROLLBACK);
            assertHeldDuring("rollback", context);
            Await.until("it is free", () -> !locks.inspect(KEY).block().isHeld());
            assertThat(steps.history()).isEqualTo("begin rollback");
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"/", "?key="})
    @Tag("slow")
    @Tag("versions")
    void percentEncodedKeyIsShownAndRevoked(String form) {
        try (ConfigurableApplicationContext holder = instance("redislock.revoke-endpoint=true")) {
            for (String key : List.of("a b", "a;b?c#d", "a.json", "a%41", "100%", "/a", "a/", "https://a/b", "a,b+&")) {
                RedisLock lock = holder.getBean(ReactiveRedisLocks.class).acquire(key).block();
                String encoded = form + UriUtils.encode(key, StandardCharsets.UTF_8);

                assertThat(JsonPath.<String>read(send(holder, "GET", encoded).body(), "$.held.key")).isEqualTo(key);
                String answer = send(holder, "DELETE", encoded).body();

                assertThat(lock.isRevoked()).as(key).isTrue();
                assertThat(Duration.parse(JsonPath.read(answer, "$.freeIn")))
                        .isBetween(Duration.ofMinutes(5), Duration.ofMinutes(10));
            }
            assertThat(send(holder, "DELETE", form).statusCode()).as("no key").isEqualTo(400);
        }
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void answerCountsTheMinimumHold() {
        try (ConfigurableApplicationContext holder = instance("redislock.revoke-endpoint=true")) {
            ReactiveRedisLocks locks = holder.getBean(ReactiveRedisLocks.class);
            locks.acquire(KEY, locks.defaults().expiry(Duration.ofMinutes(1)).holdAtLeast(Duration.ofHours(1))).block();

            assertThat(Duration.parse((String) read(holder, "DELETE", "$.freeIn")))
                    .isBetween(Duration.ofMinutes(55), Duration.ofHours(1));
            Await.until("Redis keeps the key for that long", () ->
                    locks.inspect(KEY).block().holders().get(0).remaining().orElseThrow().toMinutes() >= 55);
        }
    }

    @Test
    @Tag("slow")
    void revokingWorksDuringAnOutage() {
        try (EmbeddedRedis redis = EmbeddedRedis.start(); ConfigurableApplicationContext holder =
                instance("redislock.revoke-endpoint=true", "spring.data.redis.url=" + redis.uri(),
                        "redislock.command-timeout=3s")) {
            RedisLock lock = holder.getBean(ReactiveRedisLocks.class).acquire(KEY).block();
            redis.kill();

            assertThat(send(holder, "DELETE", "/other").body()).isEqualTo("{\"revoked\":false}");
            assertThat(read(holder, "DELETE", "$.freeIn")).asString().startsWith("PT");
            assertThat(lock.isRevoked()).isTrue();
        }
    }

    private ConfigurableApplicationContext instance(String... properties) {
        return WebFluxApplication.start(beans -> {
            beans.registerBean(SteppedTransactions.class, () -> steps);
            beans.registerBean(Accounts.class);
        }, Stream.concat(Stream.of(properties), Stream.of("redislock.key-prefix=" + prefix, "redislock.expiry=10m",
                "redislock.wait-at-most=1m", "server.shutdown=immediate",
                "management.endpoints.web.exposure.include=redislocks")).toArray(String[]::new));
    }

    private static Object read(ConfigurableApplicationContext from, String method, String field) {
        return JsonPath.read(send(from, method).body(), field);
    }

    private static HttpResponse<String> send(ConfigurableApplicationContext to, String method) {
        return send(to, method, "/" + KEY);
    }

    private static HttpResponse<String> send(ConfigurableApplicationContext to, String method, String rest) {
        URI uri = URI.create("http://127.0.0.1:" + to.getEnvironment().getProperty("local.server.port") + PATH + rest);
        HttpRequest request = HttpRequest.newBuilder(uri).timeout(Await.PATIENCE)
                .method(method, HttpRequest.BodyPublishers.noBody()).build();
        // A new connection each time: Reactor Netty 1.2 can stop reading from one after a synchronous response.
        // See https://github.com/reactor/reactor-netty/issues/4361
        return HttpClient.newHttpClient().sendAsync(request, HttpResponse.BodyHandlers.ofString()).join();
    }
}
