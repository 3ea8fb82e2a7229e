package io.redislock.reactor.topology;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.protocol.CommandType;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.lettuce.connection.OwnConnection;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.RedisCluster;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The warning about a Redis that may evict locks when its memory is full. */
class EvictionPolicyTest {

    private static final String LOGGER = "io.redislock.reactor.EvictionPolicy";
    private static final String[] EVICTING = {"maxmemory 100mb", "maxmemory-policy allkeys-lru"};

    @RegisterExtension
    final Deployment deployment = new Deployment();
    private final LoggedLines log = new LoggedLines();

    @AfterEach
    void restoreTheLog() {
        log.close();
    }

    @ParameterizedTest
    @CsvSource({"100mb, allkeys-lru, 1", "100mb, volatile-ttl, 1", "100mb, noeviction, 0", "0, allkeys-lru, 0"})
    void warningNeedsALimitAndAPolicyThatEvicts(String limit, String policy, int warnings) {
        EmbeddedRedis server =
                deployment.closeAfterTest(EmbeddedRedis.start("maxmemory " + limit, "maxmemory-policy " + policy));

        assertThat(warningsOf(deployment.locks(RedisURI.create(server.uri())))).hasSize(warnings).allSatisfy(
                warning -> assertThat(warning).containsSubsequence(
                        "WARN", policy, "a Redis of their own", "noeviction", "#changing-keys-or-servers"));
    }

    @Test
    void checkIsNotRepeatedAfterAReconnect() {
        FaultProxy proxy =
                deployment.closeAfterTest(FaultProxy.to(deployment.closeAfterTest(EmbeddedRedis.start(EVICTING))));
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(proxy.uri()));
        assertThat(warningsOf(locks)).hasSize(1);

        proxy.cut();
        LocksFixture.settle(locks, "unused");

        assertThat(warningsOf(locks)).hasSize(1);
    }

    @Test
    void checkDoesNotHoldUpReadsWhileWritesArePaused() {
        EmbeddedRedis server = deployment.closeAfterTest(EmbeddedRedis.start(EVICTING));
        deployment.runCommand(server, CommandType.CLIENT, "PAUSE 600000 WRITE");

        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(server.uri()));

        assertThat(locks.query("key").blockOptional(Await.PATIENCE)).isEmpty();
        assertThat(log.with(LOGGER)).hasSize(1);
    }

    @Test
    void serverThatCannotCompileTheFlagsGetsTheScriptWithoutThem() {
        FaultProxy proxy =
                deployment.closeAfterTest(FaultProxy.to(deployment.closeAfterTest(EmbeddedRedis.start(EVICTING))));
        proxy.answerWithError("ERR Error compiling script (new function): user_script:1: unexpected symbol near '#'",
                false, command -> command.contains("#!lua"));

        assertThat(warningsOf(deployment.locks(RedisURI.create(proxy.uri())))).hasSize(1);
    }

    @Test
    void checkThatCostsTheConnectionIsNotSentAgain() {
        FaultProxy proxy =
                deployment.closeAfterTest(FaultProxy.to(deployment.closeAfterTest(EmbeddedRedis.start(EVICTING))));
        AtomicInteger checks = new AtomicInteger();
        proxy.answerWith(command -> {
            if (command.contains("'INFO'")) {
                checks.incrementAndGet();
                proxy.cutOnNextReply(1);
            }
            return null;
        });
        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(proxy.uri()));
        Await.until("the connection is replaced", () -> proxy.accepted() > 1);

        LocksFixture.settle(locks, "unused");

        assertThat(checks).hasValue(1);
    }

    @ParameterizedTest
    @ValueSource(strings = {"-ERR unknown command", "-READONLY replica", "-LOADING data", ":1", "+maxmemory:100",
        "+maxmemory_policy:allkeys-lru"})
    void errorOrMissingFieldIsNeitherLoggedNorAnOutage(String reply) {
        FaultProxy proxy =
                deployment.closeAfterTest(FaultProxy.to(deployment.closeAfterTest(EmbeddedRedis.start(EVICTING))));
        proxy.answerWith(command -> command.contains("'INFO'") ? reply : null);

        ReactiveRedisLocks locks = deployment.locks(RedisURI.create(proxy.uri()));

        assertThat(warningsOf(locks)).isEmpty();
        assertThat(log.with(" WARN ")).isEmpty();
        assertThat(log.with(" ERROR ")).isEmpty();
        assertThat(locks.lastOutage()).isEmpty();
        assertThat(proxy.accepted()).isOne();
    }

    @Test
    void documentedPermissionsLeaveNoEntryInTheAclLogAndInfoIsOptional() {
        EmbeddedRedis server =
                deployment.closeAfterTest(EmbeddedRedis.start(EVICTING[0], EVICTING[1], "user locks on >secret "
                + "~app:* -@all +evalsha +eval +get +set +pttl +pexpire +del +client|tracking +ping"));
        RedisClient client =
                deployment.closeAfterTest(RedisClient.create(Deployment.uriForUser("locks", server.uri())));

        assertThat(warningsOf(deployment.locks(ReactiveRedisLocks.builder(client).keyPrefix("app:")))).isEmpty();
        assertThat(deployment.adminConnection(server).aclLog()).noneMatch(entry -> entry.containsValue("lua")
                || entry.containsValue("key"));

        deployment.runCommand(server, CommandType.ACL, "SETUSER locks +info");
        assertThat(warningsOf(deployment.locks(ReactiveRedisLocks.builder(client).keyPrefix("app:")))).hasSize(1);
    }

    @Test
    @Tag("slow")
    void oneMasterOfAClusterIsChecked() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(3, 0, EVICTING));

        assertThat(warningsOf(deployment.locks(cluster))).hasSize(1);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void oneReachableServerOfRedlockIsChecked() {
        RedlockServers servers = deployment.closeAfterTest(new RedlockServers(3));
        servers.all.get(0).kill();
        servers.all.subList(1, 3).forEach(server -> {
            deployment.adminConnection(server).configSet("maxmemory", "100mb");
            deployment.adminConnection(server).configSet("maxmemory-policy", "allkeys-lru");
        });

        assertThat(warningsOf(servers.locks(builder -> builder.defaults(LocksFixture.PATIENT)))).hasSize(1);
    }

    /** The check was sent while connecting, so its reply precedes that of a later call on the same server. */
    private List<String> warningsOf(ReactiveRedisLocks locks) {
        Deployment.assertLockWorks(locks, OwnConnection.UNUSED_KEY);
        return log.with(LOGGER);
    }
}
