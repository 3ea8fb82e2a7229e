package io.redislock.spring.boot;

import io.redislock.testsupport.FreePort;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.stream.Collectors;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.internal.LocksNotStartedFailureAnalyzer;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Certificate;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisServer;
import io.redislock.testsupport.ReplicatedRedis;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.boot.SpringBootVersion;
import org.springframework.boot.diagnostics.FailureAnalysis;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.data.redis.connection.RedisSocketConfiguration;
import org.springframework.data.redis.connection.RedisStandaloneConfiguration;
import org.springframework.data.redis.connection.RedisStaticMasterReplicaConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceClientConfiguration;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assumptions.assumeThat;

/** Whatever the application is connected to Redis by, the locks are connected by the same. */
@Tag("slow")
@Tag("versions")
class ConnectionKindsTest {

    private final String key = "kinds:" + UUID.randomUUID();

    @Test
    void passwordDatabaseAndClientName() {
        try (EmbeddedRedis redis = EmbeddedRedis.start("requirepass secret")) {
            ApplicationContextRunner runner = Contexts.runner().withPropertyValues("spring.data.redis.host=127.0.0.1",
                    "spring.data.redis.port=" + redis.port(), "spring.data.redis.password=secret",
                    "spring.data.redis.database=3", "spring.data.redis.client-name=orders");

            locksOfEitherClientAreAt("redis://:secret@127.0.0.1:" + redis.port() + "/3", "name=orders", runner);
        }
    }

    @Test
    void userOfAnAccessControlList() {
        try (EmbeddedRedis redis = EmbeddedRedis.start("user default off", "user admin on >all ~* +@all",
                "user locks on >secret ~kinds:* -@all +evalsha +eval +get +set +pttl +pexpire +del +client|tracking")) {
            ApplicationContextRunner runner = Contexts.runner().withPropertyValues(
                    "spring.data.redis.url=redis://locks:secret@127.0.0.1:" + redis.port());

            locksAreAt("redis://admin:all@127.0.0.1:" + redis.port(), "user=locks", runner);
        }
    }

    @Test
    void tls(@TempDir Path folder) throws Exception {
        Certificate certificate = Certificate.selfSigned(folder);
        int port = FreePort.find();
        try (EmbeddedRedis redis = EmbeddedRedis.start("tls-port " + port, "tls-cert-file " + certificate.pem(),
                "tls-key-file " + certificate.key(), "tls-ca-cert-file " + certificate.pem(), "tls-auth-clients no")) {
            ApplicationContextRunner runner = Contexts.runner().withPropertyValues("spring.data.redis.host=127.0.0.1",
                    "spring.data.redis.port=" + port, "spring.data.redis.ssl.bundle=redis",
                    "spring.ssl.bundle.pem.redis.truststore.certificate=file:" + certificate.pem());

            locksOfEitherClientAreAt(redis.uri(), "laddr=127.0.0.1:" + port, runner);
        }
    }

    @Test
    @EnabledOnOs(value = OS.LINUX, disabledReason = "needs Netty's native transport, which is here for Linux only")
    void unixSocket(@TempDir Path folder) {
        String socket = folder.resolve("redis.sock").toString();
        try (EmbeddedRedis redis = EmbeddedRedis.start("unixsocket " + socket)) {
            ApplicationContextRunner runner = Contexts.runner().withBean(LettuceConnectionFactory.class,
                    () -> new LettuceConnectionFactory(new RedisSocketConfiguration(socket)));

            locksAreAt(redis.uri(), "addr=" + socket, runner);
        }
    }

    @Test
    void masterBehindASentinelThatHasAPasswordOfItsOwn() {
        try (EmbeddedRedis master = EmbeddedRedis.start("requirepass data");
                EmbeddedRedis sentinel = EmbeddedRedis.start("requirepass watch",
                        "sentinel monitor main 127.0.0.1 " + master.port() + " 1", "sentinel auth-pass main data")) {
            ApplicationContextRunner runner = Contexts.runner().withPropertyValues(
                    "spring.data.redis.sentinel.master=main",
                    "spring.data.redis.sentinel.nodes=127.0.0.1:" + sentinel.port(),
                    "spring.data.redis.sentinel.password=watch", "spring.data.redis.password=data",
                    "spring.data.redis.database=2", "spring.data.redis.client-name=orders");

            locksAreAt("redis://:data@127.0.0.1:" + master.port() + "/2", "name=orders", runner);
        }
    }

    @Test
    void cluster() {
        try (RedisCluster cluster = RedisCluster.start(3, 0)) {
            ApplicationContextRunner runner = Contexts.runner().withPropertyValues(
                    "spring.data.redis.cluster.nodes=" + addresses(cluster.nodes()));

            // Tracking: a connection of the locks.
            locksOfEitherClientAreAt(cluster.masterOf(key).uri(), "flags=t", runner);
        }
    }

    @Test
    void masterAndReplicasOfAConnectionFactory() {
        try (ReplicatedRedis redis = ReplicatedRedis.start(1)) {
            RedisStaticMasterReplicaConfiguration nodes = new RedisStaticMasterReplicaConfiguration(
                    redis.nodes().get(1).host(), redis.nodes().get(1).port());
            nodes.addNode(redis.primary().host(), redis.primary().port());
            nodes.setDatabase(3);
            ApplicationContextRunner runner = Contexts.runner().withBean(LettuceConnectionFactory.class,
                    () -> new LettuceConnectionFactory(nodes,
                            LettuceClientConfiguration.builder().clientName("orders").build()));

            locksAreAt(redis.primary().uri() + "/3", "name=orders", runner);
        }
    }

    @Test
    void masterAndReplicasOfTheProperties() {
        assumeThat(SpringBootVersion.getVersion()).as("Spring Boot 4").startsWith("4.");
        try (ReplicatedRedis redis = ReplicatedRedis.start(1)) {
            ApplicationContextRunner runner = Contexts.runner().withPropertyValues(
                    "spring.data.redis.masterreplica.nodes=" + addresses(redis.nodes()),
                    "spring.data.redis.client-name=orders");

            locksAreAt(redis.primary().uri(), "name=orders", runner);
        }
    }

    @Test
    void clientThatDoesNotReconnectIsRefused() {
        ClientOptions options = ClientOptions.builder().autoReconnect(false).build();
        Contexts.runner().withBean(LettuceConnectionFactory.class,
                () -> new LettuceConnectionFactory(new RedisStandaloneConfiguration("127.0.0.1", 1),
                        LettuceClientConfiguration.builder().clientOptions(options).build()))
                .run(context -> {
                    assertThat(context).hasFailed();
                    FailureAnalysis analysis =
                            new LocksNotStartedFailureAnalyzer().analyze(context.getStartupFailure());
                    assertThat(analysis.getDescription()).contains("auto-reconnect").doesNotContain("..").endsWith(".");
                    assertThat(analysis.getAction()).contains("client's options");
                });
    }

    private static String addresses(List<? extends RedisServer> nodes) {
        return nodes.stream().map(node -> node.host() + ":" + node.port()).collect(Collectors.joining(","));
    }

    /** Beside Jedis the locks have a connection of their own, with the same properties. */
    private void locksOfEitherClientAreAt(String uri, String connection, ApplicationContextRunner runner) {
        for (String client : List.of("lettuce", "jedis")) {
            locksAreAt(uri, connection, runner.withPropertyValues("spring.data.redis.client-type=" + client));
        }
    }

    /** Holds a lock and looks there, from outside, for its key and for a connection of this kind. */
    private void locksAreAt(String uri, String connection, ApplicationContextRunner runner) {
        runner.run(context -> {
            assertThat(context).hasNotFailed();
            RedisLock lock = context.getBean(ReactiveRedisLocks.class).acquire(key).block(Await.PATIENCE);
            assertThat(lock).isNotNull();
            try (RedisClient outside = RedisClient.create(RedisURI.create(uri))) {
                RedisCommands<String, String> redis = outside.connect().sync();

                assertThat(redis.get(key)).isEqualTo(lock.value());
                assertThat(redis.clientList()).contains(connection);
            }
        });
    }
}
