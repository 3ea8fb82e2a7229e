package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisCommandExecutionException;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.lettuce.socket.ConnectFailures;
import io.redislock.reactor.internal.time.TimeSource;
import java.net.SocketAddress;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Begins a {@link HoldBack} if a reconnect may have led to a restarted or promoted server. The documented ACL offers no
 * way to identify a server, so these signs decide:
 * <ul>
 * <li>The address has changed, or the Sentinels have replaced the primary. That is no sign if it keeps leading back to
 *     the same address, as it does while they name a replica.
 * <li>Since the last socket, the server has turned connections away, was a replica, or was loading its data. A timeout
 *     is no sign, because a slow server causes that too. Nor is a rejection that comes again as soon as a hold-back at
 *     the same address has ended, as it does from a proxy one of whose shards is a replica.
 * <li>Soon after the reconnect, the server lacks a script that has acquired locks before. This reveals a restart that
 *     was too quick for any attempt to fail. The processes do not hide it from each other, because each sends the
 *     script only after its own hold-back.
 * </ul>
 */
final class NewServerDetector {

    private static final Duration REPEATS_WITHIN = HoldBack.DURATION.multipliedBy(2);
    private static final Duration REPEATED_REJECTION_MEMORY = Duration.ofMinutes(1);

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
    /** A command's rejection is among the reasons for {@link #suspected}. */
    private volatile boolean rejected;
    /** The Sentinels' verdict is among them. */
    private volatile boolean replaced;
    /** Until then, a command's rejection or the Sentinels' verdict only repeats an earlier one. */
    private volatile long repeatsUntilNanos = TimeSource.SYSTEM.nanoTime();

    NewServerDetector(HoldBack holdBack) {
        this.holdBack = holdBack;
    }

    /** Call this before the socket's first reply is read. The address is {@code null} if it is inaccessible. */
    void onConnected(@Nullable SocketAddress address) {
        boolean moved = address != null && lastAddress != null && !address.equals(lastAddress);
        connectedNanos = TimeSource.SYSTEM.nanoTime();
        awaitsScript = everConnected;
        if (replaced && address != null && !moved && connectedNanos - repeatsUntilNanos < 0) {
            repeatsUntilNanos = connectedNanos + REPEATS_WITHIN.toNanos();
        } else if (everConnected && (suspected || moved)) {
            repeatsUntilNanos = connectedNanos + ((rejected || replaced) && !moved ? REPEATS_WITHIN.toNanos() : 0);
            onNewServer();
        }
        replaced = false;
        everConnected = true;
        suspected = false;
        rejected = false;
        lastAddress = address;
    }

    boolean hasEverConnected() {
        return everConnected;
    }

    void onPrimaryReplaced() {
        replaced = true;
        suspected = true;
    }

    /** @param stillOpen whether the previous socket is open, which proves that its server has not ended */
    void onConnectFailure(Throwable failure, boolean stillOpen) {
        Throwable reason = ConnectFailures.reasonOf(failure);
        if (reason instanceof RedisCommandExecutionException) {
            if (isSignOfNewServer(String.valueOf(reason.getMessage()))) {
                suspected = true;
            }
        } else if (!stillOpen && !ConnectFailures.isServerUnresponsive(failure)
                && !(failure instanceof ConnectFailures.NoClientException)) {
            suspected = true;
        }
    }

    void onCommandRejected(String error) {
        long now = TimeSource.SYSTEM.nanoTime();
        if (now - repeatsUntilNanos < 0) {
            repeatsUntilNanos = now + REPEATED_REJECTION_MEMORY.toNanos();
        } else if (isSignOfNewServer(error)) {
            rejected = true;
            suspected = true;
        }
    }

    /** Holders cannot check their leases on a server that is not ready, so the delay must follow its start. */
    private boolean isSignOfNewServer(String error) {
        return starting || RedisErrorKind.of(error) == RedisErrorKind.READ_ONLY || error.contains("LOADING ");
    }

    void onOldSocketRecovered() {
        suspected = false;
        rejected = false;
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
