package io.redislock.testsupport;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/**
 * Finds a port for a server whose port must survive its restart.
 *
 * <p>Port 0 would give one from the range of outgoing connections, and while the server is down, any connection of any
 * process may take it. Worse, a client that keeps reconnecting to such a port can be connected to itself. The range
 * here lies below that, and below the bus ports (10,000 higher) that Cluster nodes open.
 *
 * <p>No server gets the port of another one that is down, whose clients would then reconnect to the wrong one. So each
 * port is locked until its server is closed, by the byte with its number in a file that all JVMs of this user share.
 */
public final class FreePort {

    private static final int LOWEST = 10_000;
    private static final int BEYOND = 20_000;

    // Kept, because a lock that is garbage no longer counts within this JVM.
    private static final Map<Integer, FileLock> OURS = new HashMap<>();
    private static @Nullable FileChannel locks;

    private FreePort() {}

    /** A port that was free a moment ago. Another program may take it first, and the caller must then try again. */
    public static synchronized int find() {
        IOException last = null;
        for (int attempt = 0; attempt < 100; attempt++) {
            int port = ThreadLocalRandom.current().nextInt(LOWEST, BEYOND);
            try {
                // First, so that no probe is in the way of a server that starts again.
                if (lock(port)) {
                    new ServerSocket(port, 1, InetAddress.getLoopbackAddress()).close();
                    return port;
                }
            } catch (IOException taken) {
                last = taken;
            }
        }
        throw new IllegalStateException("No free port between " + LOWEST + " and " + BEYOND, last);
    }

    /** For others again, when no client will look for the server there any more. */
    static synchronized void release(int port) {
        FileLock lock = OURS.remove(port);
        if (lock != null) {
            try {
                lock.release();
            } catch (IOException e) {
                throw new UncheckedIOException("Could not release port " + port, e);
            }
        }
    }

    /** Locks a port until it is released or this JVM ends. False when it is locked already, by this JVM or another one. */
    static synchronized boolean lock(int port) throws IOException {
        if (OURS.containsKey(port)) {
            return false;
        }
        FileChannel file = locks;
        if (file == null) {
            Path path = OwnerOnlyFolder.shared("ports").resolve("locks");
            file = FileChannel.open(path, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
            locks = file;
        }
        FileLock lock = file.tryLock(port, 1, false);
        if (lock != null) {
            OURS.put(port, lock);
        }
        return lock != null;
    }
}
