package io.redislock.spring.boot;

import io.redislock.LockLoss;
import java.time.Duration;
import java.util.Map;
import java.util.UUID;

import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.source.InvalidConfigurationPropertyValueException;
import org.springframework.boot.context.properties.source.MapConfigurationPropertySource;
import org.springframework.data.redis.core.ReactiveStringRedisTemplate;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

/** What properties become. */
class PropertiesTest {

    @Test
    void whatIsNotSetIsAsTheLibraryHasIt() {
        assertThat(options(Map.of())).isEqualTo(LockOptions.defaults());
    }

    @Test
    void everyOptionCanBeSet() {
        assertThat(options(Map.ofEntries(Map.entry("name", "orders"), Map.entry("expiry", "10s"),
                Map.entry("max-retries", "7"), Map.entry("retry-delay", "50ms"), Map.entry("max-retry-delay", "1s"),
                Map.entry("jitter", "0.25"), Map.entry("wait-at-most", "20s"), Map.entry("command-timeout", "1s"),
                Map.entry("auto-renew", "5m"), Map.entry("fenced", "true"), Map.entry("finish-on-cancel", "true"),
                Map.entry("replicas", "2"))))
                .isEqualTo(LockOptions.defaults().name("orders").expiry(Duration.ofSeconds(10))
                        .retry(7, Duration.ofMillis(50)).maxRetryDelay(Duration.ofSeconds(1)).jitter(0.25)
                        .waitAtMost(Duration.ofSeconds(20)).commandTimeout(Duration.ofSeconds(1))
                        .autoRenew(Duration.ofMinutes(5)).fenced().finishOnCancel().replicas(2));
    }

    @Test
    void eitherHalfOfTheRetriesCanBeSetAlone() {
        assertThat(options(Map.of("max-retries", "7")))
                .isEqualTo(LockOptions.defaults().retry(7, LockOptions.defaults().retryDelay()));
        assertThat(options(Map.of("retry-delay", "50ms")))
                .isEqualTo(LockOptions.defaults().retry(Long.MAX_VALUE, Duration.ofMillis(50)));
    }

    @Test
    void aWaitThatIsBoundedByTimeIsNotBoundedByRetriesUnlessTheyAreSet() {
        assertThat(options(Map.of("wait-at-most", "5s")).maxRetries()).isEqualTo(Long.MAX_VALUE);
        assertThat(options(Map.of("wait-at-most", "5s", "retry-delay", "50ms")).maxRetries())
                .isEqualTo(Long.MAX_VALUE);
        assertThat(options(Map.of("wait-at-most", "5s", "max-retries", "7")).maxRetries()).isEqualTo(7);
    }

    @Test
    void lastFencingTokenIsKeptAsLongAsTheyAsk() {
        String key = "order:" + UUID.randomUUID();
        Contexts.on(RedisServer.shared()).withPropertyValues("redislock.fenced=true", "redislock.fencing-retention=7d")
                .run(context -> {
                    ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
                    ReactiveStringRedisTemplate redis = context.getBean(ReactiveStringRedisTemplate.class);

                    RedisLock lock = locks.acquire(key).block(Await.PATIENCE);

                    assertThat(lock.fencingToken()).isPresent();
                    assertThat(redis.getExpire("redislock:minted{" + key + "}").block(Await.PATIENCE))
                            .isBetween(Duration.ofDays(6), Duration.ofDays(7));
                });
    }

    @Test
    void workThatBlocksRunsWhereItMay() {
        Contexts.on(RedisServer.shared()).withPropertyValues("redislock.blocking-work=true").run(context ->
                assertThat(context.getBean(ReactiveRedisLocks.class)
                        .withLock("order:" + UUID.randomUUID(),
                                lock -> Mono.fromCallable(() -> Thread.currentThread().getName()))
                        .block(Await.PATIENCE)).startsWith("boundedElastic"));
    }

    @Test
    @Tag("slow")
    void expiryLeavesAHandleRenewed() {
        Contexts.on(RedisServer.shared()).withPropertyValues("redislock.expiry=3s").run(context -> {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            RedisLock renewed = locks.acquire("order:" + UUID.randomUUID(), locks.defaults().noWait())
                    .block(Await.PATIENCE);
            RedisLock fixed = locks.acquire("order:" + UUID.randomUUID(),
                    locks.defaults().expiry(Duration.ofSeconds(3))).block(Await.PATIENCE);

            assertThat(fixed.lost().block(Await.PATIENCE)).isEqualTo(LockLoss.EXPIRED);
            assertThat(renewed.release().block(Await.PATIENCE)).isTrue();
        });
    }

    @Test
    void theBeanWorksByThem() {
        String key = "order:" + UUID.randomUUID();
        Contexts.on(RedisServer.shared()).withPropertyValues("redislock.key-prefix=shop:", "redislock.expiry=1m",
                "redislock.max-retries=0").run(context -> {
                    ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
                    ReactiveStringRedisTemplate redis = context.getBean(ReactiveStringRedisTemplate.class);

                    String value = locks.acquire(key).block(Await.PATIENCE).value();

                    assertThat(redis.opsForValue().get("shop:" + key).block(Await.PATIENCE)).isEqualTo(value);
                    assertThat(redis.getExpire("shop:" + key).block(Await.PATIENCE))
                            .isBetween(Duration.ofSeconds(50), Duration.ofSeconds(60));
                    assertThatThrownBy(() -> locks.acquireOrFail(key).block(Await.PATIENCE)).isInstanceOfSatisfying(
                            LockNotAcquiredException.class, busy -> assertThat(busy.attempts()).isEqualTo(1));
                });
    }

    @ParameterizedTest
    @CsvSource({"expiry, 2ms", "expiry, -1s", "max-retries, -1", "retry-delay, 0s", "max-retry-delay, 0s",
        "jitter, 1.5", "wait-at-most, -1s", "command-timeout, 0s", "auto-renew, -1s", "name, ' '", "close-timeout, -1s",
        "fencing-retention, 0s", "drain-timeout, -1s", "max-pending, 0", "replicas, -1",
        "key-prefix, \ud800"})
    void aValueThatTheLibraryRefusesFailsAtStartUpWithTheNameOfItsProperty(String property, String value) {
        Contexts.on(RedisServer.shared()).withPropertyValues("redislock." + property + "=" + value).run(context -> {
            assertThat(context).hasFailed();
            assertThat(context.getStartupFailure()).rootCause()
                    .isInstanceOfSatisfying(InvalidConfigurationPropertyValueException.class, invalid -> {
                        assertThat(invalid.getName()).isEqualTo("redislock." + property);
                        assertThat(invalid.getReason()).isNotBlank();
                    });
        });
    }

    @Test
    void aValueThatIsNoneFailsAtStartUpWithTheNameOfItsProperty() {
        Contexts.on(RedisServer.shared()).withPropertyValues("redislock.expiry=soon").run(context -> {
            assertThat(context).hasFailed();
            assertThat(context.getStartupFailure()).hasStackTraceContaining("redislock.expiry");
        });
    }

    private static LockOptions options(Map<String, String> values) {
        MapConfigurationPropertySource source = new MapConfigurationPropertySource();
        values.forEach((name, value) -> source.put("redislock." + name, value));
        return new Binder(source).bindOrCreate("redislock", RedisLockProperties.class).lockOptions();
    }
}
