package io.redislock.benchmarks.load;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * HTTP/1.1 requests to a local port, each for a new id, over connections that stay open.
 *
 * <p>It uses plain sockets because it shares the processors with the server. A full HTTP client would add its own cost
 * to every route, and so make them look more alike than they are.
 */
public final class HttpLoad implements AutoCloseable {

    private static final int TIMEOUT_MILLIS = 60_000;

    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final AtomicLong ids = new AtomicLong();
    private final List<Connection> connections;
    private final String ending;

    /** @param ending the last characters of every response; any status but 200 fails the load */
    public HttpLoad(int port, int connections, String ending) {
        this.ending = ending;
        this.connections = Stream.generate(() -> new Connection(port)).limit(connections).toList();
    }

    /** A turn in which each connection sends its next request as soon as the last is answered. */
    public record Saturation(double perSecond, List<Double> millis) {
    }

    public double perSecond(String route, double seconds) {
        return saturate(route, seconds).perSecond();
    }

    public Saturation saturate(String route, double seconds) {
        long from = System.nanoTime();
        List<Double> all = onEachConnection(connection -> {
            List<Double> millis = new ArrayList<>();
            long sent = System.nanoTime();
            do {
                connection.get(route);
                long answered = System.nanoTime();
                millis.add((answered - sent) / 1e6);
                sent = answered;
            } while (sent - from < seconds * 1e9);
            return millis;
        }).flatMap(List::stream).toList();
        return new Saturation(all.size() * 1e9 / (System.nanoTime() - from), all);
    }

    /** Milliseconds for each request of a fixed schedule. They count from when it was due, even if it was sent late. */
    public List<Double> latencies(String route, int perSecond, double seconds) {
        AtomicLong next = new AtomicLong();
        long from = System.nanoTime();
        return onEachConnection(connection -> {
            List<Double> millis = new ArrayList<>();
            for (long i = next.getAndIncrement(); i < perSecond * seconds; i = next.getAndIncrement()) {
                long due = from + i * 1_000_000_000 / perSecond;
                while (due - System.nanoTime() > 0) {
                    LockSupport.parkNanos(due - System.nanoTime());
                }
                connection.get(route);
                millis.add((System.nanoTime() - due) / 1e6);
            }
            return millis;
        }).flatMap(List::stream).toList();
    }

    private <T> Stream<T> onEachConnection(Function<Connection, T> task) {
        List<CompletableFuture<T>> started = connections.stream()
                .map(connection -> CompletableFuture.supplyAsync(() -> task.apply(connection), threads)).toList();
        return started.stream().map(CompletableFuture::join);
    }

    @Override
    public void close() {
        threads.shutdownNow();
        connections.forEach(Connection::close);
    }

    private final class Connection {

        private final Socket socket;
        private final byte[] buffer = new byte[128 * 1024];

        Connection(int port) {
            try {
                socket = new Socket("127.0.0.1", port);
                socket.setTcpNoDelay(true);
                socket.setSoTimeout(TIMEOUT_MILLIS);
            } catch (IOException failure) {
                throw new UncheckedIOException("Could not connect to port " + port, failure);
            }
        }

        void get(String route) {
            String request = "GET /" + route + "/" + ids.incrementAndGet() + " HTTP/1.1\r\nHost: localhost\r\n\r\n";
            try {
                socket.getOutputStream().write(request.getBytes(StandardCharsets.US_ASCII));
                String response = "";
                while (!response.endsWith(ending)) {
                    int length = socket.getInputStream().read(buffer);
                    response += new String(buffer, 0, Math.max(0, length), StandardCharsets.US_ASCII);
                    if (length < 0 || response.contains("\r\n") && !response.startsWith("HTTP/1.1 200")) {
                        throw new IllegalStateException("Unexpected response from /" + route + ": " + response);
                    }
                }
            } catch (IOException failure) {
                throw new UncheckedIOException("No response from /" + route, failure);
            }
        }

        void close() {
            try {
                socket.close();
            } catch (IOException failure) {
                throw new UncheckedIOException(failure);
            }
        }
    }
}
