package io.redislock.reactor.fencing;

import io.redislock.reactor.support.LocksFixture;

/** The same on a Cluster, which refuses a script whose keys are in different slots. */
@LocksFixture.OnACluster
class ClusterFencedWritesTest extends FencedWritesTest {
}
