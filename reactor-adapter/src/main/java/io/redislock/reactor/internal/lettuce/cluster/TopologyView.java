package io.redislock.reactor.internal.lettuce.cluster;

import io.lettuce.core.RedisURI;
import io.lettuce.core.cluster.models.partitions.ClusterPartitionParser;
import io.lettuce.core.cluster.models.partitions.RedisClusterNode;
import io.redislock.reactor.internal.lettuce.command.Redirection;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.Predicate;

/**
 * One node's reply to CLUSTER NODES.
 *
 * @param sourceAddress the address to which the command was sent
 * @param nodes the nodes that the reply lists, without those that have no address or that the node filter excludes
 */
record TopologyView(String sourceAddress, List<RedisClusterNode> nodes) {

    static TopologyView parse(String source, String reply, Predicate<RedisClusterNode> filter) {
        List<RedisClusterNode> nodes = new ArrayList<>();
        for (RedisClusterNode node : ClusterPartitionParser.parse(reply)) {
            // A node that has never met another does not know its own host.
            if (node.getUri() == null && node.is(RedisClusterNode.NodeFlag.MYSELF)) {
                node.setUri(Redirection.uri(source, RedisURI.create("unknown", RedisURI.DEFAULT_REDIS_PORT)));
            }
            if (node.getUri() != null && !node.is(RedisClusterNode.NodeFlag.NOADDR) && filter.test(node)) {
                nodes.add(node);
            }
        }
        return new TopologyView(source, nodes);
    }

    /** Returns an empty string if the view does not list the node that sent it. */
    String sourceNodeId() {
        return nodes.stream().filter(node -> node.is(RedisClusterNode.NodeFlag.MYSELF))
                .map(RedisClusterNode::getNodeId).findFirst().orElse("");
    }

    void forEachMaster(BiConsumer<String, String> action) {
        nodes.stream().filter(node -> !node.hasNoSlots())
                .forEach(node -> action.accept(Redirection.address(node.getUri()), node.getNodeId()));
    }

    List<String> replicaAddresses() {
        return nodes.stream().filter(node -> node.getSlaveOf() != null)
                .map(node -> Redirection.address(node.getUri())).toList();
    }

    BitSet sourceNodeSlots() {
        BitSet slots = new BitSet();
        nodes.stream().filter(node -> node.is(RedisClusterNode.NodeFlag.MYSELF))
                .forEach(node -> node.forEachSlot(slots::set));
        return slots;
    }
}
