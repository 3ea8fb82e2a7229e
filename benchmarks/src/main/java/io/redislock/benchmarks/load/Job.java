package io.redislock.benchmarks.load;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.util.Locale;

/** What runs beside the requests of a {@link MixedLoad}. Each item locks its own key. */
public enum Job {

    NOTHING(0, false, () -> { }),
    PAGES_64(64, true, Job::compute),
    PAGES_256(256, true, Job::compute),
    SLOW_PAGES_256(256, true, Job::computeLonger),
    PAGES_1000(1_000, true, Job::compute),
    ENDLESS_8(8, false, Job::compute),
    ENDLESS_256(256, false, Job::compute),
    PARKED_3(3, false, Job::park),
    PARKED_64(64, false, Job::park),
    SOCKET_3(3, false, Job::readSilentSocket),
    SOCKET_64(64, false, Job::readSilentSocket);

    private static final long COMPUTING_NANOS = 2_000_000;
    private static final long LONGER_COMPUTING_NANOS = 5_000_000;
    private static final int BLOCKING_MILLIS = 200;

    final int concurrency;
    /** Whether that many items must all end before the next ones start. */
    final boolean paged;
    final Runnable work;

    Job(int concurrency, boolean paged, Runnable work) {
        this.concurrency = concurrency;
        this.paged = paged;
        this.work = work;
    }

    public String label() {
        return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }

    private static void compute() {
        Computation.compute(COMPUTING_NANOS);
    }

    private static void computeLonger() {
        Computation.compute(LONGER_COMPUTING_NANOS);
    }

    private static void park() {
        Load.sleep(BLOCKING_MILLIS / 1e3);
    }

    private static void readSilentSocket() {
        try (ServerSocket server = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
                Socket socket = new Socket(server.getInetAddress(), server.getLocalPort())) {
            socket.setSoTimeout(BLOCKING_MILLIS);
            throw new IllegalStateException("The silent socket has sent " + socket.getInputStream().read());
        } catch (SocketTimeoutException expected) {
            // The wait was the work.
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
