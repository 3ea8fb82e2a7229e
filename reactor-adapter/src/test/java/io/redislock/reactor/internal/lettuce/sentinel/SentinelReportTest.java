package io.redislock.reactor.internal.lettuce.sentinel;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.sentinel.api.sync.RedisSentinelCommands;
import io.redislock.reactor.internal.lettuce.sentinel.SentinelReport.Contact;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Parses the replies of a real Sentinel in each state. CI repeats this on each version of the server. */
@Tag("slow")
@Tag("versions")
class SentinelReportTest {

    private static final String NAME = "main";

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final EmbeddedRedis primary = deployment.closeAfterTest(EmbeddedRedis.start("repl-diskless-sync-delay 0"));
    private RedisSentinelCommands<String, String> sentinel;

    @Test
    void aHealthyPrimaryIsUpWithItsEpochReplicasAndPeers() {
        startReplica();
        monitor(primary);
        monitor(primary);

        assertThat(reportWhen("num-other-sentinels", "1"))
                .isEqualTo(new SentinelReport(primary.host(), primary.port(), 3, Contact.UP, 1, 1));
    }

    @Test
    void aPlaceholderWasNeverReachedEvenWhenItIsDownOrReset() {
        primary.pause();
        monitor(primary);
        assertThat(report().contact()).isEqualTo(Contact.NEVER);

        sentinel.set(NAME, "down-after-milliseconds", "100");
        assertThat(reportWhen("flags", ".*s_down.*").contact()).isEqualTo(Contact.NEVER);

        sentinel.reset(NAME);
        assertThat(report().contact()).isEqualTo(Contact.NEVER);
    }

    @Test
    void aResetKeepsTheContactAndTheEpochButMonitoringAgainDoesNot() {
        monitor(primary);
        reportWhen("runid", ".+");
        primary.pause();
        reportWhen("info-refresh", "[1-9].*");

        sentinel.reset(NAME);
        assertThat(reportWhen("runid", ""))
                .isEqualTo(new SentinelReport(primary.host(), primary.port(), 3, Contact.UP, 0, 0));

        sentinel.remove(NAME);
        sentinel.monitor(NAME, primary.host(), primary.port(), 2);
        assertThat(report()).isEqualTo(new SentinelReport(primary.host(), primary.port(), 0, Contact.NEVER, 0, 0));
    }

    @Test
    void aPrimaryThatHasDiedIsDown() {
        monitor(primary);
        reportWhen("runid", ".+");

        primary.kill();
        sentinel.set(NAME, "down-after-milliseconds", "100");

        assertThat(reportWhen("flags", ".*s_down.*").contact()).isEqualTo(Contact.DOWN);
    }

    @Test
    void aReplicaIsDown() {
        monitor(startReplica());

        assertThat(reportWhen("runid", ".+").contact()).isEqualTo(Contact.DOWN);
    }

    @Test
    void aPromotedReplicaIsUpAtOnceWithAHigherEpoch() {
        EmbeddedRedis replica = startReplica();
        monitor(primary);
        Await.until("it knows the replica", () -> sentinel.replicas(NAME).stream()
                .anyMatch(known -> "ok".equals(known.get("master-link-status"))));

        sentinel.failover(NAME);

        assertThat(reportWhen("port", Integer.toString(replica.port())))
                .isEqualTo(new SentinelReport(replica.host(), replica.port(), 4, Contact.UP, 1, 0));
    }

    private EmbeddedRedis startReplica() {
        EmbeddedRedis replica = deployment.closeAfterTest(EmbeddedRedis.start("replicaof 127.0.0.1 " + primary.port()));
        Await.until("it follows", () -> deployment.adminConnection(replica).info().contains("master_link_status:up"));
        return replica;
    }

    private void monitor(EmbeddedRedis server) {
        EmbeddedRedis started = deployment.closeAfterTest(EmbeddedRedis.start(
                "sentinel monitor main 127.0.0.1 " + server.port() + " 2", "sentinel config-epoch main 3"));
        sentinel = deployment.closeAfterTest(RedisClient.create(started.uri())).connectSentinel().sync();
    }

    private SentinelReport report() {
        return SentinelReport.parse(sentinel.master(NAME));
    }

    private SentinelReport reportWhen(String field, String pattern) {
        AtomicReference<Map<String, String>> reply = new AtomicReference<>();
        Await.until(field + " matches " + pattern, () -> {
            reply.set(sentinel.master(NAME));
            return reply.get().get(field).matches(pattern);
        });
        return SentinelReport.parse(reply.get());
    }
}
