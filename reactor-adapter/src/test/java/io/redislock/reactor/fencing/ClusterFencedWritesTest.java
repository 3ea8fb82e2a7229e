package io.redislock.reactor.fencing;

import io.redislock.reactor.support.LocksFixture;
import org.junit.jupiter.api.Tag;

/** The same on a Cluster, which refuses a script whose keys are in different slots. */
@LocksFixture.OnACluster
@Tag("slow")
class ClusterFencedWritesTest extends FencedWritesTest {
}
