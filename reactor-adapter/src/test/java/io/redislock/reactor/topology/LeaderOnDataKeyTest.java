package io.redislock.reactor.topology;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisServer;
import io.redislock.testsupport.ReplicatedRedis;
import io.redislock.testsupport.Sentinels;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Mono;

/** A candidate warns of a key without an expiry, on each topology. */
@Tag("slow")
class LeaderOnDataKeyTest {

    private static final String KEY = "leader-on-data";

    @RegisterExtension
    final Deployment deployment = new Deployment();

    @Test
    void onACluster() {
        RedisCluster cluster = deployment.closeAfterTest(RedisCluster.start(2, 0));

        assertCandidateWarns(deployment.locks(cluster), List.of(cluster.masterOf(KEY)));
    }

    @Test
    void behindSentinels() {
        ReplicatedRedis servers = deployment.closeAfterTest(ReplicatedRedis.start(1));
        Sentinels sentinels = deployment.closeAfterTest(Sentinels.watch(servers));

        assertCandidateWarns(deployment.locks(RedisURI.create(sentinels.uri())), List.of(servers.primary()));
    }

    @Test
    void withRedlock() {
        RedlockServers servers = deployment.closeAfterTest(new RedlockServers(3));
        List<RedisClient> clients = servers.clients();

        assertCandidateWarns(deployment.locks(ReactiveRedisLocks.builder(clients)), servers.all);
    }

    private void assertCandidateWarns(ReactiveRedisLocks locks, List<? extends RedisServer> serversOfKey) {
        serversOfKey.forEach(server -> deployment.adminConnection(server).set(KEY, "data"));
        LoggedLines log = deployment.closeAfterTest(new LoggedLines());

        deployment.closeAfterTest(locks.whileLeader(KEY, term -> Mono.never()).subscribe()::dispose);

        Await.until("the candidate warns", () -> !log.with("never expires").isEmpty());
        assertThat(log.with("never expires")).singleElement().asString().contains("WARN", KEY);
    }
}
