package io.redislock.testsupport;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/**
 * Three Sentinels that watch a {@link ReplicatedRedis}. They replace a primary that does not answer only during
 * {@link #primaryOtherThan}, or once they are {@link #alert}. When the old primary answers again, it accepts writes for
 * some seconds, until they make it a replica.
 */
public final class Sentinels implements AutoCloseable {

    /** The proxies of the nodes recognize the Sentinels by this address, where it is a local one (not on macOS). */
    static final String SOURCE = "127.0.1.1";

    private static final int COUNT = 3;
    static final String NAME = "main";

    // The proxies of the nodes run in this JVM. When it stalls, all Sentinels miss the primary at once. So a short time
    // is only for a primary that is to be replaced.
    static final int PATIENT_MILLIS = 60_000;
    private static final int ALERT_MILLIS = 1500;
    static final int FAILOVER_MILLIS = 3000;

    // A Sentinel that has stalled itself judges no other for a second (tilt). A second primary is demoted after four
    // publish periods. That must be well above the second that a Sentinel may need to see that its promotion worked.
    static final String PACE = "SENTINEL DEBUG tilt-trigger 500 tilt-period 1000"
            + " publish-period 750 ping-period 500 info-period 500 ask-period 200";

    private final ReplicatedRedis redis;
    private final List<EmbeddedRedis> servers = new ArrayList<>();

    private Sentinels(ReplicatedRedis redis) {
        this.redis = redis;
    }

    /** Starts the Sentinels, and returns when they know each other and all nodes. */
    public static Sentinels watch(ReplicatedRedis redis) {
        Sentinels sentinels = new Sentinels(redis);
        try {
            RedisNode primary = redis.primary();
            for (int i = 0; i < COUNT; i++) {
                EmbeddedRedis server = EmbeddedRedis.start(
                        "bind-source-addr " + (canBeCutOff() ? SOURCE : "127.0.0.1"), "sentinel announce-ip 127.0.0.1",
                        "sentinel monitor " + NAME + " " + primary.host() + " " + primary.port() + " 2",
                        "sentinel down-after-milliseconds " + NAME + " " + PATIENT_MILLIS,
                        "sentinel failover-timeout " + NAME + " " + FAILOVER_MILLIS);
                sentinels.servers.add(server);
                RedisCommand.order(server, PACE);
            }
            sentinels.awaitAgreement(primary);
            return sentinels;
        } catch (RuntimeException | Error e) {
            sentinels.close();
            throw e;
        }
    }

    /** Whether this machine lets a node tell the Sentinels from its clients, and so cut them off alone. */
    public static boolean canBeCutOff() {
        try (Socket socket = new Socket()) {
            socket.bind(new InetSocketAddress(SOURCE, 0));
            return true;
        } catch (IOException notLocal) {
            return false;
        }
    }

    private void awaitAgreement(RedisNode primary) {
        int replicas = redis.nodes().size() - 1;
        String state = "status=ok,address=" + primary.host() + ":" + primary.port()
                + ",slaves=" + replicas + ",sentinels=" + COUNT;
        Await.until("all Sentinels say " + state, () -> servers.stream().allMatch(server ->
                RedisCommand.ask(server, "INFO sentinel").contains(state)
                        && replicasSeenBy(server) == replicas));
    }

    // A Sentinel that has not yet seen the previous primary as a replica would demote it when it is promoted again.
    private static int replicasSeenBy(EmbeddedRedis server) {
        return RedisCommand.ask(server, "SENTINEL REPLICAS " + NAME).split("role-reported\r\n\\$5\r\nslave").length - 1;
    }

    /** The Sentinels, in the order of {@link #uri()}. */
    public List<EmbeddedRedis> servers() {
        return List.copyOf(servers);
    }

    /** The URI for Lettuce, which asks the Sentinels for the primary. */
    public String uri() {
        return servers.stream()
                .map(server -> server.host() + ":" + server.port())
                .collect(Collectors.joining(",", "redis-sentinel://", "?sentinelMasterId=" + NAME));
    }

    /** Restarts the Sentinels that were killed, resumes those that were paused, and returns when all agree again. */
    public void revive() {
        for (EmbeddedRedis server : servers) {
            if (server.isRunning()) {
                server.resume();
            } else {
                server.restart();
                RedisCommand.order(server, PACE);
            }
        }
        awaitAgreement(redis.primary());
    }

    /** From now on, a primary that does not answer for 1.5 s is replaced, also when only this JVM stands still. */
    public void alert() {
        downAfter(ALERT_MILLIS);
    }

    private void downAfter(int millis) {
        servers.forEach(server -> RedisCommand.order(
                server, "SENTINEL SET " + NAME + " down-after-milliseconds " + millis));
    }

    /**
     * Lets the Sentinels replace this primary, which does not answer them. Returns the new one when it accepts writes
     * and all Sentinels name it. From then on they replace none.
     */
    public RedisNode primaryOtherThan(RedisNode old) {
        alert();
        List<RedisNode> found = new ArrayList<>();
        Await.until("all Sentinels name another primary", () -> {
            redis.nodes().stream().filter(node -> node != old && isNamed(node) && node.acceptsWrites())
                    .forEach(found::add);
            return !found.isEmpty();
        });
        downAfter(PATIENT_MILLIS);
        return found.get(0);
    }

    private boolean isNamed(RedisNode node) {
        String command = "SENTINEL GET-MASTER-ADDR-BY-NAME " + NAME;
        return servers.stream()
                .allMatch(server -> RedisCommand.ask(server, command).contains("\r\n" + node.port() + "\r\n"));
    }

    /**
     * Promotes a replica by {@code SENTINEL FAILOVER}, and returns it when it accepts writes. The old primary accepts
     * writes too for some seconds; {@link ReplicatedRedis#primary()} waits until it is a replica.
     */
    public RedisNode failover() {
        RedisNode old = redis.primary();
        awaitAgreement(old);
        RedisCommand.order(servers.get(0), "SENTINEL FAILOVER " + NAME);
        return redis.primaryOtherThan(old);
    }

    @Override
    public void close() {
        servers.forEach(EmbeddedRedis::close);
    }
}
