package io.redislock.spring.boot;

import java.io.IOException;
import java.lang.reflect.Modifier;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

import io.redislock.LockOptions;
import org.junit.jupiter.api.Test;
import org.springframework.boot.convert.DurationStyle;

import static org.assertj.core.api.Assertions.assertThat;

/** What an editor shows of the properties is all of them, explained, and true. */
class MetadataTest {

    @Test
    void everyPropertyIsThereAndExplained() throws IOException {
        Map<String, Map<String, Object>> properties = Metadata.properties();

        assertThat(properties.keySet()).containsExactlyInAnyOrder("management.health.redislock.enabled",
                "redislock.auto-renew", "redislock.blocking-work", "redislock.close-timeout",
                "redislock.command-timeout", "redislock.enabled", "redislock.expiry", "redislock.fail-fast",
                "redislock.fenced", "redislock.fencing-retention", "redislock.jitter", "redislock.key-prefix",
                "redislock.max-retries", "redislock.max-retry-delay", "redislock.name", "redislock.problem-details",
                "redislock.retry-delay", "redislock.wait-at-most", "redislock.drain-timeout", "redislock.max-pending",
                "redislock.instance-name", "redislock.revoke-endpoint", "redislock.observe-commands",
                "redislock.finish-on-cancel", "redislock.replicas", "redislock.connected-replicas",
                "redislock.single-flight-caches", "redislock.single-flight-expiry", "redislock.single-flight-wait",
                "redislock.finish-methods-on-cancel", "redislock.in-memory", "redislock.connection.url",
                "redislock.connection.username", "redislock.connection.password", "redislock.connection.cluster",
                "redislock.connection.sentinel-password");
        assertThat(properties.values()).allSatisfy(property -> {
            assertThat(property.get("type")).asString().startsWith("java.");
            assertThat(property.get("description")).asString().endsWith(".").doesNotContain("{@");
        });
    }

    /** So that an option that the library gets is not forgotten here. Shorthands set an option that has a property. */
    @Test
    void everyLockOptionHasItsProperty() throws IOException {
        Stream<String> options = Arrays.stream(LockOptions.class.getMethods())
                .filter(method -> method.getReturnType() == LockOptions.class)
                .filter(method -> !Set.of("holdAtLeast", "holdAfter").contains(method.getName())) // for single jobs
                .filter(method -> !Modifier.isStatic(method.getModifiers()))
                .map(method -> method.getName())
                .filter(name -> !Set.of("noWait", "noRenewal", "aroundWork", "stopOnCancel").contains(name))
                .filter(name -> !Set.of("permits", "readLock", "exclusive", "reentrant").contains(name)) // per call
                .flatMap(name -> name.equals("retry") ? Stream.of("maxRetries", "retryDelay") : Stream.of(name))
                .map(name -> "redislock." + name.replaceAll("([A-Z])", "-$1").toLowerCase());

        assertThat(Metadata.properties().keySet()).containsAll(options.toList());
    }

    @Test
    void theDefaultsAreThoseOfTheLibrary() throws IOException {
        LockOptions defaults = LockOptions.defaults();

        assertThat(duration("expiry")).isEqualTo(defaults.expiry());
        assertThat(duration("retry-delay")).isEqualTo(defaults.retryDelay());
        assertThat(duration("max-retry-delay")).isEqualTo(defaults.maxRetryDelay());
        assertThat(duration("command-timeout")).isEqualTo(defaults.commandTimeout());
        assertThat(duration("wait-at-most")).isEqualTo(defaults.waitAtMost().orElseThrow());
        assertThat(defaultOf("jitter")).isEqualTo(defaults.jitter());
        assertThat(defaultOf("name")).isEqualTo(defaults.name());
        assertThat(defaultOf("max-retries")).isNull();
        assertThat(defaults.maxRetries()).isEqualTo(Long.MAX_VALUE);
        assertThat(defaultOf("auto-renew")).isNull();
        assertThat(defaults.maxHold()).isEmpty();
        assertThat(defaultOf("fenced")).isEqualTo(defaults.isFenced());
        assertThat(defaultOf("replicas")).isEqualTo(defaults.replicas());
    }

    private static Duration duration(String property) throws IOException {
        return DurationStyle.detectAndParse(String.valueOf(defaultOf(property)));
    }

    private static Object defaultOf(String property) throws IOException {
        return Metadata.properties().get("redislock." + property).get("defaultValue");
    }
}
