package io.redislock.spring.boot;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.mockito.AdditionalAnswers.delegatesTo;
import static org.mockito.Mockito.mock;

import java.io.IOException;
import java.util.Map;
import java.util.stream.Stream;

import io.lettuce.core.resource.ClientResources;
import io.lettuce.core.tracing.MicrometerTracing;
import io.lettuce.core.tracing.Tracing;
import io.micrometer.observation.ObservationRegistry;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.internal.locked.LockedMethods;
import io.redislock.testsupport.RedisServer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.BeanUtils;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.env.PropertiesPropertySourceLoader;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.context.runner.ReactiveWebApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.core.env.PropertySource;
import org.springframework.core.env.SystemEnvironmentPropertySource;
import org.springframework.core.io.ByteArrayResource;
import org.springframework.http.codec.ServerCodecConfigurer;
import org.springframework.util.ClassUtils;

/** A mistake in a property stops the application or is logged; it is never silent. */
@ExtendWith(OutputCaptureExtension.class)
@Tag("slow")
@Tag("versions")
class PropertyMistakesTest {

    private final ApplicationContextRunner runner = Contexts.on(RedisServer.shared())
            .withConfiguration(AutoConfigurations.of(PropertyWarningsAutoConfiguration.class));

    @ParameterizedTest
    @ValueSource(strings = {"1", "yes", "ON", "true "})
    void everySpellingOfTrueEnablesLocks(String value) {
        withVariables(Map.of("REDISLOCK_ENABLED", value)).run(context -> {
            assertThat(context).hasSingleBean(ReactiveRedisLocks.class);
            assertThat(context).hasSingleBean(LockedMethods.class);
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"0", "no", "off", "False"})
    void disabledLocksAreLogged(String value, CapturedOutput output) {
        withVariables(Map.of("REDISLOCK_ENABLED", value)).run(context -> {
            assertThat(context).doesNotHaveBean(ReactiveRedisLocks.class);
            assertThat(output.getAll()).containsOnlyOnce("@Locked methods run without a lock");
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"enabled", "problem-details", "fail-fast", "blocking-work", "fenced", "finish-on-cancel"})
    void misspelledBooleanStopsTheStart(String name) {
        runner.withPropertyValues("redislock." + name + "=ture")
                .run(context -> assertThat(context).getFailure().hasStackTraceContaining("redislock." + name));
    }

    @Test
    void emptySwitchStopsTheStart() {
        withVariables(Map.of("REDISLOCK_ENABLED", ""))
                .run(context -> assertThat(context).getFailure().hasStackTraceContaining("Write true or false"));
    }

    @ParameterizedTest
    @CsvSource({"yes, true", "off, false"})
    void problemDetailsAcceptEverySpelling(String value, boolean on) {
        new ReactiveWebApplicationContextRunner()
                .withConfiguration(AutoConfigurations.of(RedisLockWebFluxAutoConfiguration.class))
                .withBean(ServerCodecConfigurer.class, ServerCodecConfigurer::create)
                .withPropertyValues("redislock.problem-details=" + value)
                .run(context -> assertThat(context.containsBean("lockProblems")).isEqualTo(on));
    }

    @Test
    void durationWithoutAUnitIsMillisecondsAndIsLogged(CapturedOutput output) {
        runner.withPropertyValues("redislock.expiry=3000", "redislock.drain-timeout=0").run(context -> {
            assertThat(context.getBean(ReactiveRedisLocks.class).defaults().expiry()).hasMillis(3000);
            assertThat(output.getAll()).containsOnlyOnce("has no unit")
                    .contains("redislock.expiry=3000", "3000 milliseconds", "3000ms");
        });
    }

    @Test
    void onlyUnknownPropertiesAreLogged(CapturedOutput output) {
        withVariables(Map.of("REDISLOCK_FAIL_FAST", "true", "REDISLOCK_MAXRETRIES", "3", "REDISLOCK_JITER", "0"))
                .withPropertyValues("redislock.expiri=secret", "redislock.keyPrefix=a", "redislock.auto.renew=1h")
                .run(context -> assertThat(output.getAll())
                        .containsOnlyOnce("redislock.expiri")
                        .contains("redislock.jiter", "redislock.auto.renew")
                        .doesNotContain("secret", "redislock.fail", "redislock.max", "redislock.key"));
    }

    static Stream<Arguments> strayText() {
        return Stream.of(
                Stream.of("a: ", " a:", "a:\n", "a:\r", "a:\u00a0", "\ufeffa:", "a: # ours")
                        .map(prefix -> Arguments.of(prefix, "whitespace")),
                Stream.of("\"a:\"", "'a:'", "“a:”").map(prefix -> Arguments.of(prefix, "quotes")),
                Stream.of("${NO_APP}:", "$APP:", "$(APP):", "{{ .Values.app }}", "@project.name@:", "%APP%:")
                        .map(prefix -> Arguments.of(prefix, "an unresolved placeholder"))).flatMap(cases -> cases);
    }

    @ParameterizedTest(name = "{index}: {1}")
    @MethodSource("strayText")
    void strayTextInThePrefixIsKeptAndLogged(String prefix, String cause, CapturedOutput output) {
        withVariables(Map.of("REDISLOCK_KEY_PREFIX", prefix)).run(context -> {
            assertThat(context.getBean(RedisLockProperties.class).keyPrefix()).isEqualTo(prefix);
            assertThat(output.getAll().lines().filter(line -> line.contains("redislock.key-prefix")))
                    .singleElement().asString().contains("contains " + cause);
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "{bank}:", "bücher/eu-1_a.b:", "${NO_APP:bank}:"})
    void ordinaryPrefixIsNotLogged(String prefix, CapturedOutput output) {
        runner.withPropertyValues("redislock.key-prefix=" + prefix).run(context -> {
            assertThat(context).hasNotFailed();
            assertThat(output.getAll()).doesNotContain("redislock.key-prefix");
        });
    }

    @Test
    void propertiesUnderASimilarPrefixAreLogged(CapturedOutput output) {
        withVariables(Map.of("REDIS_LOCK_KEY_PREFIX", "secret"))
                .withPropertyValues("redis.lock.expiry=5s", "spring.redislock.waitAtMost=1s",
                        "spring.data.redis.lock.fenced=true", "redislocks.replicas=1")
                .run(context -> assertThat(output.getAll())
                        .containsOnlyOnce("Write redislock.key-prefix, or REDISLOCK_KEY_PREFIX")
                        .contains("\"redis.lock.expiry\"", "Write redislock.expiry", "Write redislock.wait-at-most",
                                "Write redislock.fenced", "Write redislock.replicas")
                        .doesNotContain("secret"));
    }

    @Test
    void similarPropertiesThatApplyOrBelongToOthersAreNotLogged(CapturedOutput output) {
        withVariables(Map.of("REDIS_LOCK_KEY_PREFIX", "bank"))
                .withPropertyValues("redislock.key-prefix=${REDIS_LOCK_KEY_PREFIX}:", "redis-lock.expiry=5s",
                        "redis.lock.registry=theirs", "management.health.redislock.enabled=true")
                .run(context -> {
                    assertThat(context.getBean(ReactiveRedisLocks.class).defaults().expiry()).hasSeconds(5);
                    assertThat(output.getAll()).doesNotContain("does not configure locks");
                });
    }

    @ParameterizedTest
    @CsvSource({"10s, '', true", "1m, 60s, true", "10s, 3s, false", "5m, '', false"})
    void maximumHoldWithinOneExpiryIsLogged(String maxHold, String expiry, boolean logged, CapturedOutput output) {
        runner.withPropertyValues("redislock.auto-renew=" + maxHold, "redislock.expiry=" + expiry).run(context -> {
            assertThat(context).hasNotFailed();
            assertThat(output.getAll().contains("not the renewal interval")).isEqualTo(logged);
        });
    }

    @ParameterizedTest
    @CsvSource({"management.redislock.key-prefix, Write redislock.key-prefix",
        "management.endpoint.redislocks.revoke-endpoint, Write redislock.revoke-endpoint",
        "spring.boot.redislock.expiry, Write redislock.expiry",
        "management.redislock.enabled, management.health.redislock.enabled",
        "management.redislock.health.enabled, management.health.redislock.enabled",
        "management.health.redislocks.enabled, management.health.redislock.enabled",
        "management.endpoint.redislock.access, management.endpoint.redislocks"})
    void propertyUnderAnotherOfBootsPrefixesIsLogged(String name, String remedy, CapturedOutput output) {
        runner.withPropertyValues(name + "=secret").run(context ->
                assertThat(output.getAll().lines().filter(line -> line.contains('"' + name + '"')))
                        .singleElement().asString().contains(remedy).doesNotContain("secret"));
    }

    @Test
    void actuatorsOwnPropertiesAreNotLogged(CapturedOutput output) {
        withVariables(Map.of("MANAGEMENT_HEALTH_REDISLOCK_ENABLED", "true"))
                .withPropertyValues("management.endpoint.redislocks.enabled=true",
                        "management.endpoint.redislocks.access=read-only",
                        "management.endpoint.redislocks.cache.time-to-live=1s",
                        "management.observations.enable.redislock=false", "management.metrics.enable.redislock=false")
                .run(context -> {
                    assertThat(context).hasNotFailed();
                    assertThat(output.getAll()).doesNotContain("does not configure locks");
                });
    }

    @ParameterizedTest
    @CsvSource({"key-prefix, büro:", "key-prefix, à:", "key-prefix, 锁:", "key-prefix, 🔒:", "instance-name, büro",
        "name, büro"})
    void utf8InAPropertiesFileIsKeptAndLogged(String name, String text, CapturedOutput output) throws IOException {
        PropertySource<?> file = new PropertiesPropertySourceLoader()
                .load("file", new ByteArrayResource(("redislock." + name + "=" + text).getBytes(UTF_8))).get(0);

        runner.withInitializer(context -> context.getEnvironment().getPropertySources().addFirst(file)).run(context -> {
            RedisLockProperties bound = context.getBean(RedisLockProperties.class);
            assertThat(Stream.of(bound.keyPrefix(), bound.instanceName(), bound.name()))
                    .contains(new String(text.getBytes(UTF_8), ISO_8859_1));
            assertThat(output.getAll().lines().filter(line -> line.contains("redislock." + name + " is")))
                    .singleElement().asString().contains("wrong encoding", "ISO-8859-1", "YAML");
        });
    }

    @ParameterizedTest
    @CsvSource({"auto-renew, true, is the maximum hold", "auto-renew, off, is the maximum hold",
        "wait-at-most, false, Write a duration", "replicas, yes, Write a number"})
    void booleanForAnAmountStopsTheStartAndSaysWhy(String name, String value, String remedy) {
        runner.withPropertyValues("redislock." + name + "=" + value).run(context -> assertThat(context).getFailure()
                .rootCause().hasMessageContainingAll("redislock." + name, "not a switch", remedy));
    }

    @Test
    void cachesAsAListAreNoMistake(CapturedOutput output) {
        withVariables(Map.of("REDISLOCK_SINGLEFLIGHTCACHES_0", "later", "REDISLOCK_SINGLE_FLIGHT_CACHES_1", "*"))
                .withPropertyValues("redislock.single-flight-caches[0]=later", "redislock.single-flight-caches[1]=*",
                        "redislock.name[0]=no list")
                .run(context -> assertThat(output.getAll()).contains("name[0]\" is unknown")
                        .doesNotContain("selects only", "The property \"redislock.single"));
    }

    @Test
    void cacheNamesThatAreMeantAsSomethingElseAreLogged(CapturedOutput output) {
        runner.withPropertyValues("redislock.single-flight-caches=true,all,report*,\"*\",reports").run(context ->
                assertThat(output.getAll().lines()).filteredOn(line -> line.contains("selects only")).hasSize(4)
                        .last().asString().contains("Omit the quotes"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"=[a, b]", "=[a b]", "=[a]", "={a,b}", "=a b", "=a;b", "=a|b", "=a # comment", "=${UNSET}",
        "=$UNSET", "[0]=a, b", "[0]=a,b", "=bÃ¼cher"})
    void cacheNamesInAnotherSyntaxAreLogged(String assignment, CapturedOutput output) {
        runner.withPropertyValues("redislock.single-flight-caches" + assignment)
                .run(context -> assertThat(output.getAll()).contains("selects only a cache of exactly that name"));
    }

    @Test
    void usualCacheNamesAreNoMistake(CapturedOutput output) {
        runner.withPropertyValues("redislock.single-flight-caches=a, shop:b.c-d_e ,users#60,{shop}items,items{shop},ü")
                .run(context -> assertThat(output.getAll()).doesNotContain("selects only"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"spring.redislock.single-flight-caches", "redis-locks.single-flight-caches[0]"})
    void cachesUnderAnotherPrefixAreLogged(String name, CapturedOutput output) {
        runner.withPropertyValues(name + "=reports").run(context ->
                assertThat(output.getAll()).containsOnlyOnce("Write redislock.single-flight-caches"));
    }

    @Test
    void yamlBooleanForTheMaximumHoldStopsTheStartAndSaysWhy() {
        withVariables(Map.of("redislock.auto-renew", true)).run(context ->
                assertThat(context).getFailure().rootCause().hasMessageContaining("is the maximum hold"));
    }

    @ParameterizedTest
    @CsvSource({"foreign, false, true", "foreign, true, false", "lettuce, false, false", "none, false, false"})
    void tracingThatCannotBeSwitchedOffIsLogged(String kind, boolean observe, boolean logged, CapturedOutput output) {
        Tracing tracing = switch (kind) {
            case "foreign" -> springDatasTracing();
            case "lettuce" -> new MicrometerTracing(ObservationRegistry.create(), "redis");
            default -> Tracing.disabled();
        };
        runner.withPropertyValues("redislock.observe-commands=" + observe)
                .withBean(ClientResources.class, () -> ClientResources.builder().tracing(tracing).build(),
                        definition -> definition.setDestroyMethodName("shutdown"))
                .run(context -> {
                    assertThat(context).hasNotFailed();
                    assertThat(output.getAll().contains("redislock.observe-commands=false has no effect"))
                            .isEqualTo(logged);
                });
    }

    /** Boot 4 no longer has the adapter, so other tracing stands for it there. */
    private static Tracing springDatasTracing() {
        String adapter = "org.springframework.data.redis.connection.lettuce.observability.MicrometerTracingAdapter";
        if (!ClassUtils.isPresent(adapter, null)) {
            return mock(Tracing.class, delegatesTo(new MicrometerTracing(ObservationRegistry.create(), "redis")));
        }
        return (Tracing) BeanUtils.instantiateClass(ClassUtils.getConstructorIfAvailable(
                ClassUtils.resolveClassName(adapter, null), ObservationRegistry.class, String.class),
                ObservationRegistry.create(), "redis");
    }

    private ApplicationContextRunner withVariables(Map<String, Object> variables) {
        return runner.withInitializer(context -> context.getEnvironment().getPropertySources()
                .addFirst(new SystemEnvironmentPropertySource("test-systemEnvironment", variables)));
    }
}
