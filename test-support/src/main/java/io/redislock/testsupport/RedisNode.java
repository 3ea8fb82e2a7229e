package io.redislock.testsupport;

import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A primary or replica of a {@link ReplicatedRedis}: an embedded server behind a {@link FaultProxy}. Clients, Sentinels
 * and the other nodes know only the address of the proxy.
 */
public final class RedisNode implements RedisServer {

    private final List<RedisNode> all;
    private final String source;
    private final EmbeddedRedis server;
    private final FaultProxy proxy;

    private volatile boolean cutOff;

    /** Starts a primary without replicas, and adds it to the nodes that can be cut off from each other. */
    RedisNode(List<RedisNode> all, String... config) {
        this.all = all;
        // The proxies of the other nodes recognise the connections of this node by their source address.
        source = "127.0.0." + (2 + all.size());
        Stream<String> own = Stream.of(
                "bind-source-addr " + source, "replica-announce-ip 127.0.0.1", "repl-diskless-sync-delay 0");
        server = EmbeddedRedis.start(Stream.concat(own, Stream.of(config)).toArray(String[]::new));
        proxy = FaultProxy.to(server);
        all.add(this);
        RedisCommand.order(server, "CONFIG SET replica-announce-port " + proxy.port());
    }

    /** Makes this node a replica of another one, whose data it takes over. Its clients stay connected. */
    public void replicaOf(RedisNode primary) {
        follow(primary.host() + " " + primary.port());
    }

    /** Makes this node a primary, with the data it has. */
    public void promote() {
        follow("NO ONE");
    }

    private void follow(String primary) {
        RedisCommand.order(server, "REPLICAOF " + primary);
        // Else it would have its old role again after a restart.
        RedisCommand.order(server, "CONFIG REWRITE");
    }

    /** Whether this node is a replica of that one now, and connected to it. */
    public boolean follows(RedisNode primary) {
        return RedisCommand.follows(this, primary);
    }

    /** Whether a client can write to this node now: it answers, and is no replica. */
    public boolean acceptsWrites() {
        return RedisCommand.ask(this, "DEL no-such-key").startsWith(":0");
    }

    /**
     * Cuts this node off from clients, Sentinels and the other nodes, without a sign: connections stay open, and
     * nothing arrives. The node itself goes on. Where 127.0.0.2 is no local address (macOS), a replica still gets what
     * its primary sends.
     */
    public void cutOff() {
        isolate(true);
    }

    /** Ends {@link #cutOff()}. What was sent meanwhile arrives now, except from another node that was killed. */
    public void reconnect() {
        isolate(false);
    }

    private void isolate(boolean on) {
        cutOff = on;
        proxy.blackhole(on);
        all.forEach(node -> node.proxy.blackholeFrom(source, on));
    }

    /**
     * While on, this node is cut off from the Sentinels and the other nodes, but its clients still reach it. Needs
     * {@link Sentinels#canBeCutOff()}.
     */
    public void cutOffFromServers(boolean on) {
        proxy.blackholeFrom(Sentinels.SOURCE, on);
        all.forEach(node -> {
            proxy.blackholeFrom(node.source, on);
            node.proxy.blackholeFrom(source, on);
        });
    }

    /** The network in front of this node. */
    public FaultProxy proxy() {
        return proxy;
    }

    @Override
    public String host() {
        return proxy.host();
    }

    @Override
    public int port() {
        return proxy.port();
    }

    @Override
    public String describe() {
        return server.describe() + " behind port " + port();
    }

    @Override
    public void pause() {
        server.pause();
    }

    @Override
    public void resume() {
        server.resume();
    }

    @Override
    public void kill() {
        server.kill();
        if (!cutOff) {
            // What it sent last is lost, as when a machine fails: a replica that is cut off must not get it later.
            proxy.cut();
        }
    }

    @Override
    public void restart() {
        kill();
        server.restart();
    }

    /** Restarts in this role, whichever it had. With {@code null}, it is a primary. */
    public void restartAsReplicaOf(@Nullable RedisNode primary) {
        kill();
        server.restartWith(server.configuration().replaceAll("(?m)^replicaof .*\n", "")
                + (primary == null ? "" : "replicaof " + primary.host() + " " + primary.port() + "\n"));
    }

    @Override
    public boolean isRunning() {
        return server.isRunning();
    }

    @Override
    public void close() {
        server.close();
        proxy.close();
    }
}
