package io.redislock.spring.boot;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Certificate;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FreePort;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisServer;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.assertj.core.util.Throwables;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.assertj.AssertableApplicationContext;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.boot.test.util.TestPropertyValues;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.SystemEnvironmentPropertySource;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.data.redis.core.StringRedisTemplate;

/** The application has a working Redis of its own, to which no mistake may fall back. */
@ExtendWith(OutputCaptureExtension.class)
class ConnectionUrlTest {

    private static final String URL = "redislock.connection.url=";

    private final String key = "url:" + UUID.randomUUID();
    private final ApplicationContextRunner runner = Contexts.on(RedisServer.shared())
            .withConfiguration(AutoConfigurations.of(PropertyWarningsAutoConfiguration.class));

    @Test
    void onlyTheLocksMoveAndFollowARestartOfTheContext(CapturedOutput log) {
        try (EmbeddedRedis redis = EmbeddedRedis.start("user bob on >se#cret ~* &* +@all")) {
            Map<String, Object> variables = Map.of("REDISLOCK_CONNECTION_PASSWORD", "se#cret",
                    "REDISLOCK_CONNECTION_URL", " REDIS://bob@127.0.0.1:" + redis.port() + "/3 ");
            withVariables(variables)
                    .run(context -> {
                        assertLocksAreAt(redis.uri() + "/3", context);
                        assertThat(context.getBean(StringRedisTemplate.class).hasKey(key)).isFalse();

                        context.stop();
                        context.start();

                        assertLocksAreAt(redis.uri() + "/3", context);
                    });
        }
        assertThat(FlushedLog.read(log)).doesNotContain("cret", "property \"redislock.connection", "is unused");
    }

    @Test
    void tlsWorks(@TempDir Path folder) throws Exception {
        Certificate certificate = Certificate.selfSigned(folder);
        int port = FreePort.find();
        try (EmbeddedRedis redis = EmbeddedRedis.start("tls-port " + port, "tls-cert-file " + certificate.pem(),
                "tls-key-file " + certificate.key(), "tls-ca-cert-file " + certificate.pem(), "tls-auth-clients no")) {
            String url = URL + "rediss://127.0.0.1:" + port;

            runner.withPropertyValues(url.replace("rediss:", "redis:"))
                    .run(context -> assertThat(context).getFailure().hasMessageContaining("rediss://"));
            runner.withPropertyValues(url).run(context ->
                    assertThat(context).as("untrusted").getFailure().hasMessageNotContaining("rediss://"));
            runner.withPropertyValues(url + "?verifyPeer=NONE").run(context -> assertLocksAreAt(redis.uri(), context));
        }
    }

    @Test
    void sentinelWorks() {
        try (EmbeddedRedis primary = EmbeddedRedis.start("requirepass data");
                EmbeddedRedis sentinel = EmbeddedRedis.start("sentinel monitor main 127.0.0.1 " + primary.port() + " 1",
                        "sentinel auth-pass main data")) {
            runner.withPropertyValues(URL + "redis-sentinel://127.0.0.1:" + sentinel.port() + "/2#main",
                    "redislock.connection.password=data")
                    .run(context -> assertLocksAreAt("redis://:data@127.0.0.1:" + primary.port() + "/2", context));
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"REDISLOCK_CONNECTION_SENTINEL_PASSWORD", "REDISLOCK_CONNECTION_SENTINELPASSWORD"})
    @Tag("slow")
    void sentinelsHaveAPasswordOfTheirOwn(String variable, CapturedOutput log) {
        try (EmbeddedRedis primary = EmbeddedRedis.start("requirepass data", "user bob on >his ~* &* +@all");
                EmbeddedRedis sentinel = EmbeddedRedis.start("sentinel monitor main 127.0.0.1 " + primary.port() + " 1",
                        "sentinel auth-pass main data", "requirepass se#cret")) {
            String url = URL + "redis-sentinel://bob:his@127.0.0.1:" + sentinel.port() + "#main";

            withVariables(Map.of(variable, "se#cret")).withPropertyValues(url)
                    .run(context -> assertLocksAreAt("redis://:data@127.0.0.1:" + primary.port(), context));
            for (String wrong : List.of("", "old-secret")) {
                withVariables(Map.of(variable, wrong)).withPropertyValues(url).run(context ->
                        assertThat(Throwables.getStackTrace(context.getStartupFailure()))
                                .contains("could not connect", "sentinel-password").doesNotContain("cret"));
            }
        }
        assertThat(FlushedLog.read(log)).doesNotContain("cret", "property \"redislock.connection");
    }

    /** This matters on Lettuce 7, whose errors print the name. */
    @ParameterizedTest
    @ValueSource(strings = {"standalone", "cluster", "sentinel"})
    @Tag("slow")
    @Tag("versions")
    void passwordThatIsTakenForTheUserIsNotShown(String topology, CapturedOutput log) {
        try (EmbeddedRedis redis = EmbeddedRedis.start("requirepass data");
                EmbeddedRedis sentinel = EmbeddedRedis.start("sentinel monitor main 127.0.0.1 " + redis.port() + " 1",
                        "sentinel auth-pass main data")) {
            String url = topology.equals("sentinel") ? "redis-sentinel://secret@127.0.0.1:" + sentinel.port() + "#main"
                    : "redis://secret@127.0.0.1:" + redis.port();
            ApplicationContextRunner mistaken = runner.withPropertyValues(URL + url,
                    "redislock.connection.password=data", "redislock.connection.cluster=" + topology.equals("cluster"));

            assertLoginFailsWithoutShowingSecret(mistaken,
                    context -> Throwables.getStackTrace(context.getStartupFailure()));
            assertLoginFailsWithoutShowingSecret(mistaken.withPropertyValues("redislock.fail-fast=false"),
                    context -> context.getBean(ReactiveRedisLocks.class).lastOutage().orElseThrow().toString());
            for (EmbeddedRedis server : List.of(redis, sentinel)) {
                server.kill();
                mistaken.run(context -> assertThat(Throwables.getStackTrace(context.getStartupFailure()))
                        .contains("could not connect").doesNotContain("secret"));
            }
        }
        assertThat(FlushedLog.read(log)).doesNotContain("secret");
    }

    @Test
    @Tag("slow")
    void clusterWorks() {
        try (RedisCluster cluster = RedisCluster.start(3, 0, "user bob on >his ~* &* +@all")) {
            String nodes = cluster.nodes().stream().map(node -> node.host() + ":" + node.port())
                    .collect(Collectors.joining(","));

            runner.withPropertyValues(URL + "redis://bob@" + nodes, "redislock.connection.cluster=yes",
                    "redislock.connection.password=his")
                    .run(context -> assertLocksAreAt(cluster.masterOf(key).uri(), context));
        }
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            .url=                        | url is empty or not set
            .url=${MISSING}              | url has an unresolved placeholder
            .password=${MISSING}         | password has an unresolved placeholder
            .password=secret             | url is empty or not set
            .cluster=false               | url is empty or not set
            .cluster=redis://:secret@h   | cluster is neither true nor false
            .sentinel-password=secret    | url is empty or not set
            .sentinel.password=secret    | is unknown
            .uri=redis://:secret@h       | is unknown
            =redis://:secret@h           | is unknown
            .url=redis://:secret#word@h  | before its @
            """)
    void mistakeFailsTheStartupEvenWithoutFailFast(String property, String cause, CapturedOutput log) {
        runner.withPropertyValues("redislock.connection" + property, "redislock.fail-fast=false").run(context ->
                assertThat(Throwables.getStackTrace(context.getStartupFailure())).contains(cause)
                        .doesNotContain("secret"));
        assertThat(FlushedLog.read(log)).doesNotContain("secret");
    }

    @Test
    void emptySectionIsNoMistake() {
        runner.withPropertyValues("redislock.connection=")
                .run(context -> assertLocksAreAt(RedisServer.shared().uri(), context));
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void failedStartupNamesTheRemediesAndLeavesNoThread(boolean cluster, CapturedOutput log) {
        Set<Thread> before = Thread.getAllStackTraces().keySet();
        try (EmbeddedRedis redis = EmbeddedRedis.start("requirepass another")) {
            runner.withPropertyValues(URL + "redis://:secret@127.0.0.1:" + redis.port(),
                    "redislock.connection.cluster=" + cluster).run(context ->
                    assertThat(Throwables.getStackTrace(context.getStartupFailure())).doesNotContain("secret")
                            .contains("127.0.0.1:" + redis.port(), "in redislock.connection.", "redislock.in-memory"));
        }
        assertThat(FlushedLog.read(log)).doesNotContain("secret");
        Await.until("the client's threads have ended", () -> Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> thread.getName().startsWith("lettuce-timer")).allMatch(before::contains));
    }

    @Test
    void withoutFailFastTheLocksConnectLater() {
        try (EmbeddedRedis redis = EmbeddedRedis.start()) {
            redis.kill();
            runner.withPropertyValues(URL + redis.uri(), "redislock.fail-fast=false").run(context -> {
                redis.restart();

                Await.until("the locks are connected", () -> context.getBean(ReactiveRedisLocks.class).query(key)
                        .thenReturn(true).onErrorReturn(false).block(Await.PATIENCE));
                assertLocksAreAt(redis.uri(), context);
            });
        }
    }

    @Test
    void ownBeanWinsWithAWarning(CapturedOutput log) {
        runner.withPropertyValues(URL + RedisServer.shared().uri()).withBean(InMemoryLocks.class, InMemoryLocks::new)
                .run(context -> assertThat(context).getBean(ReactiveRedisLocks.class)
                        .isInstanceOf(InMemoryLocks.class));

        assertThat(log).containsOnlyOnce("redislock.connection.url is unused");
    }

    @Test
    void childContextIsWarnedOnlyOfAUrlThatDiffersFromItsParents(CapturedOutput log) {
        String url = URL + RedisServer.shared().uri();
        runner.withPropertyValues(url).run(parent -> {
            runner.withParent(parent).run(child -> assertThat(log).doesNotContain("is unused"));
            // withPropertyValues would change the parent's property source too.
            runner.withParent(parent).withInitializer(child -> TestPropertyValues.of(url + "/1")
                    .applyTo(child.getEnvironment(), TestPropertyValues.Type.MAP, "child"))
                    .run(child -> assertThat(log).containsOnlyOnce("is unused"));
        });
    }

    @Test
    void qualifierBesideTheUrlFailsTheStartup() {
        runner.withPropertyValues(URL + RedisServer.shared().uri()).withUserConfiguration(Qualified.class)
                .run(context -> assertThat(context).getFailure().hasMessageContainingAll("redislock.connection",
                        "'lockFactory'", "Remove one"));
    }

    /** Starts until the server's reply is reported, because Lettuce loses it if a handshake fails very quickly. */
    private static void assertLoginFailsWithoutShowingSecret(ApplicationContextRunner mistaken,
            Function<AssertableApplicationContext, String> report) {
        StringBuilder reports = new StringBuilder();
        Await.until("the wrong password is reported", () -> {
            mistaken.run(context -> reports.append(report.apply(context)));
            return reports.toString().contains("WRONGPASS");
        });
        assertThat(reports).doesNotContain("secret");
    }

    private ApplicationContextRunner withVariables(Map<String, Object> variables) {
        return runner.withInitializer(context -> context.getEnvironment().getPropertySources()
                .addFirst(new SystemEnvironmentPropertySource("test-systemEnvironment", variables)));
    }

    private void assertLocksAreAt(String uri, ApplicationContext context) {
        RedisLock lock = context.getBean(ReactiveRedisLocks.class).acquireOrFail(key).block(Await.PATIENCE);
        try (RedisClient outside = RedisClient.create(uri)) {
            assertThat(outside.connect().sync().get(key)).isEqualTo(lock.value());
        }
    }

    static class Qualified {

        @Bean(defaultCandidate = false)
        @RedisLockConnectionFactory
        LettuceConnectionFactory lockFactory() {
            return new LettuceConnectionFactory(RedisServer.shared().host(), RedisServer.shared().port());
        }
    }
}
