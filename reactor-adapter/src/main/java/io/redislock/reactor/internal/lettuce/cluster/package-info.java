/**
 * Routes each key to the connection of its master in a Redis Cluster. Read {@link ClusterConnections} first: it keeps
 * the connections to the masters and follows redirects.
 *
 * <p>A <i>view</i> ({@link TopologyView}) is one node's reply to CLUSTER NODES. In a <i>refresh</i>,
 * {@link TopologyRefresher} updates the {@link SlotMap} from the views that {@link ClusterTopologyReader} fetches from
 * a few nodes. {@link RepointedAddressReconnector} notices when a known address has come to lead to another node.
 */
@NullMarked
package io.redislock.reactor.internal.lettuce.cluster;

import org.jspecify.annotations.NullMarked;
