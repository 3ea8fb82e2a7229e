package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisCommandExecutionException;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.time.TimeSource;
import java.net.SocketAddress;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Begins a {@link HoldBack} if a reconnect may have led to a restarted or promoted server. The documented ACL offers no
 * way to identify a server, so these signs decide:
 * <ul>
 * <li>The address has changed, or the Sentinels have replaced the primary.
 * <li>Since the last socket, the server has turned connections away, was a replica, or was loading its data. A timeout
 *     is no sign, because a slow server causes that too.
 * <li>Soon after the reconnect, the server lacks a script that has acquired locks before. This reveals a restart that
 *     was too quick for any attempt to fail. The processes do not hide it from each other, because each sends the
 *     script only after its own hold-back.
 * </ul>
 */
final class NewServerDetector {

    private final HoldBack holdBack;
    private final Set<String> knownScripts = ConcurrentHashMap.newKeySet();
    private volatile @Nullable SocketAddress lastAddress;
    private volatile boolean everConnected;
    private volatile long connectedNanos;
    /** The next socket starts a hold-back. */
    private volatile boolean suspected;
    /** The socket has followed a reconnect without any sign so far, and no acquisition has used a script on it. */
    private volatile boolean awaitsScript;
    /** The server is new, and has answered no acquisition yet. */
    private volatile boolean starting;

    NewServerDetector(HoldBack holdBack) {
        this.holdBack = holdBack;
    }

    /** Call this before the socket's first reply is read. The address is {@code null} if it is inaccessible. */
    void onConnected(@Nullable SocketAddress address) {
        boolean moved = address != null && lastAddress != null && !address.equals(lastAddress);
        connectedNanos = TimeSource.SYSTEM.nanoTime();
        awaitsScript = everConnected;
        if (everConnected && (suspected || moved)) {
            onNewServer();
        }
        everConnected = true;
        suspected = false;
        lastAddress = address;
    }

    boolean hasEverConnected() {
        return everConnected;
    }

    void onPrimaryReplaced() {
        suspected = true;
    }

    /** @param stillOpen whether the previous socket is open, which proves that its server has not ended */
    void onConnectFailure(Throwable failure, boolean stillOpen) {
        Throwable reason = ConnectFailures.reasonOf(failure);
        if (reason instanceof RedisCommandExecutionException) {
            onRejection(String.valueOf(reason.getMessage()));
        } else if (!stillOpen && !ConnectFailures.isServerUnresponsive(failure)
                && !(failure instanceof ConnectFailures.NoClientException)) {
            suspected = true;
        }
    }

    /** Holders cannot check their leases on a server that is not ready, so the delay must follow its start. */
    void onRejection(String error) {
        if (starting || RedisErrorKind.of(error) == RedisErrorKind.READ_ONLY || error.contains("LOADING ")) {
            suspected = true;
        }
    }

    void onOldSocketRecovered() {
        suspected = false;
    }

    /** @param script the source, or an empty string for a plain command */
    void onAcquisitionAnswered(String script) {
        if (!script.isEmpty() && (awaitsScript || starting || !knownScripts.contains(script))) {
            knownScripts.add(script);
            awaitsScript = false;
            starting = false;
        }
    }

    void onScriptMissing(String script) {
        if (awaitsScript() && knownScripts.contains(script)) {
            onNewServer();
        }
    }

    /** Whether only a script could tell if an acquisition must wait. Later, the holders have had their time anyway. */
    boolean awaitsScript() {
        return awaitsScript && TimeSource.SYSTEM.nanoTime() - connectedNanos < HoldBack.DURATION.toNanos();
    }

    private void onNewServer() {
        awaitsScript = false;
        starting = true;
        holdBack.begin();
    }
}
