package io.redislock.reactor.topology.cluster;

import io.lettuce.core.RedisCredentials;
import io.lettuce.core.RedisURI;
import io.redislock.reactor.support.Deployment;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisCluster;
import java.time.Duration;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Mono;

import static io.redislock.reactor.support.Deployment.assertLockWorks;
import static io.redislock.reactor.support.Deployment.uriForUser;
import static org.assertj.core.api.Assertions.catchThrowable;

/** The URI of a Cluster client means to the locks what it means to Lettuce. */
@Tag("slow")
@Tag("versions")
class ClusterUriTest {

    @AutoClose
    private static final RedisCluster CLUSTER = RedisCluster.start(1, 0, "user locks on >secret ~* +@all");

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final RedisURI uri = RedisURI.create(CLUSTER.uris().get(0));

    @Test
    void databaseIsIgnored() {
        uri.setDatabase(3);

        assertLockWorks(deployment.clusterLocks(uri), "key");
    }

    @Test
    @SuppressWarnings("deprecation") // the successor of this provider is missing from the oldest Lettuce
    void credentialsMayArriveLater() {
        uri.setCredentialsProvider(
                () -> Mono.delay(Duration.ofMillis(5)).thenReturn(RedisCredentials.just("locks", "secret")));

        assertLockWorks(deployment.clusterLocks(uri), "key");
    }

    @Test
    void wrongPasswordIsNamed() {
        RedisURI wrong = uriForUser("nobody", CLUSTER.uris().get(0));

        // Now and then Lettuce sees the end of the connection before the reply, and reports only that.
        Await.until("the cause is named", () ->
                catchThrowable(() -> deployment.clusterLocks(wrong)).getMessage().contains("WRONGPASS"));
    }
}
