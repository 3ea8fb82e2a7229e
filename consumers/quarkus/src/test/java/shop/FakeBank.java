package shop;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** Counts charges, and holds back its reply so that a test can act in the middle of the work. */
final class FakeBank implements AutoCloseable {

    private final List<String> charged = new CopyOnWriteArrayList<>();
    private final Map<String, CompletableFuture<Void>> held = new ConcurrentHashMap<>();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);

    FakeBank() throws IOException {
        server.createContext("/", this::charge);
        server.setExecutor(threads);
        server.start();
    }

    String url() {
        return "http://127.0.0.1:" + server.getAddress().getPort();
    }

    int charges(String order) {
        return Collections.frequency(charged, order);
    }

    void holdReply(String order) {
        held.put(order, new CompletableFuture<>());
    }

    void reply(String order) {
        held.get(order).complete(null);
    }

    void replyToAll() {
        held.keySet().forEach(this::reply);
    }

    @Override
    public void close() {
        replyToAll();
        server.stop(0);
        threads.shutdown();
    }

    private void charge(HttpExchange exchange) throws IOException {
        String order = exchange.getRequestURI().getPath().substring(1);
        charged.add(order);
        held.getOrDefault(order, CompletableFuture.completedFuture(null)).join();
        try (exchange) {
            byte[] receipt = ("receipt for " + order).getBytes(StandardCharsets.UTF_8);
            exchange.sendResponseHeaders(200, receipt.length);
            exchange.getResponseBody().write(receipt);
        }
    }
}
