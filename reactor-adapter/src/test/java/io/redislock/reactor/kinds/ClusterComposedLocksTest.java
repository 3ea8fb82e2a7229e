package io.redislock.reactor.kinds;

import io.redislock.reactor.support.LocksFixture;
import org.junit.jupiter.api.Tag;

/** The same with keys in different slots. */
@LocksFixture.OnACluster
@Tag("thorough")
class ClusterComposedLocksTest extends ComposedLocksTest {
}
