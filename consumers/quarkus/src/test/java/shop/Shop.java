package shop;

import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.testsupport.PostgresServer;
import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntFunction;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import redis.embedded.RedisServer;

/** The packaged service in a JVM of its own, with its Redis, its PostgreSQL and its bank. */
final class Shop implements BeforeAllCallback, AfterAllCallback {

    /** As in application.properties. */
    static final int POOL_SIZE = 4;

    private static final Duration PATIENCE = Duration.ofMinutes(2);
    private static final Pattern LISTENING = Pattern.compile("Listening on: (http://\\S+)\\s");

    FakeBank bank;
    RedisCommands<String, String> redis;
    Process service;

    private final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private PostgresServer postgres;
    private RedisServer redisServer;
    private RedisClient redisClient;
    private Path log;
    private URI address;

    @Override
    public void beforeAll(ExtensionContext context) throws IOException {
        bank = new FakeBank();
        postgres = new PostgresServer();
        postgres.start("-F");
        int redisPort = PostgresServer.freePort();
        redisServer = RedisServer.builder().port(redisPort).setting("bind 127.0.0.1").setting("save \"\"").build();
        redisServer.start();
        String redisUrl = "redis://127.0.0.1:" + redisPort;

        log = Path.of("target", context.getRequiredTestClass().getSimpleName() + "-service.log");
        service = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dquarkus.http.port=0",
                "-Dquarkus.datasource.reactive.url=" + postgres.url(), "-Dredis.url=" + redisUrl,
                "-Dbank.url=" + bank.url(), "-jar", "target/quarkus-app/quarkus-run.jar")
                .redirectErrorStream(true).redirectOutput(log.toFile()).start();
        redisClient = RedisClient.create(redisUrl);
        redis = redisClient.connect().sync();
        awaitThat("the service starts", () -> LISTENING.matcher(log()).find() || !service.isAlive());
        Matcher listening = LISTENING.matcher(log());
        if (!listening.find()) {
            throw new IllegalStateException("The service did not start:\n" + log());
        }
        address = URI.create(listening.group(1));
    }

    @Override
    public void afterAll(ExtensionContext context) throws IOException {
        try (FakeBank closedBank = bank; PostgresServer closedPostgres = postgres; RedisClient client = redisClient) {
            if (service != null) {
                service.destroyForcibly().onExit().join();
                System.out.println(log());
            }
        } finally {
            if (redisServer != null) {
                redisServer.stop();
            }
        }
    }

    CompletableFuture<HttpResponse<String>> post(String order, String endpoint) {
        return send(request(order + "/" + endpoint).POST(HttpRequest.BodyPublishers.noBody()));
    }

    /** Sends five times as many requests at once as the pool has connections. */
    List<HttpResponse<String>> burst(IntFunction<String> orders, String endpoint) {
        var responses = IntStream.range(0, 5 * POOL_SIZE).mapToObj(i -> post(orders.apply(i), endpoint)).toList();
        return responses.stream().map(CompletableFuture::join).toList();
    }

    CompletableFuture<HttpResponse<String>> getUnlocked() {
        return send(request("count"));
    }

    /** Returns once the work is waiting for the bank's reply. */
    CompletableFuture<HttpResponse<String>> postAndHold(String order, String endpoint) {
        bank.holdReply(order);
        CompletableFuture<HttpResponse<String>> response = post(order, endpoint);
        awaitThat("the bank charges " + order, () -> bank.charges(order) > 0 || response.isDone());
        assertFalse(response.isDone(), () -> "The service answered early: " + response.join());
        return response;
    }

    /** Returns once the work is waiting for the bank's reply, and the service has noticed the disconnect. */
    void postAndDisconnect(String order, String endpoint) throws IOException {
        bank.holdReply(order);
        try (Socket client = new Socket(address.getHost(), address.getPort())) {
            client.setSoTimeout((int) PATIENCE.toMillis());
            client.getOutputStream().write(("POST /orders/" + order + "/" + endpoint + " HTTP/1.1\r\n"
                    + "Host: shop\r\nCustomer: ada\r\nContent-Length: 0\r\n\r\n").getBytes(StandardCharsets.UTF_8));
            awaitThat("the bank charges " + order, () -> bank.charges(order) > 0);
            client.shutdownOutput();
            assertEquals(-1, client.getInputStream().read());
        }
    }

    /** Returns the payer in the committed row, or an empty string. */
    String payerOf(String order) throws IOException {
        return postgres.query("select payer from payment where id = '" + order + "'");
    }

    /** Whether a transaction that is still open has written to the table of payments. */
    boolean hasUncommittedWrite() throws IOException {
        return !postgres.query("select pid from pg_locks where relation = 'payment'::regclass "
                + "and mode = 'RowExclusiveLock'").isEmpty();
    }

    String log() throws IOException {
        return Files.readString(log);
    }

    static void assertAnswer(int status, boolean invitesRetry, HttpResponse<String> response) {
        assertEquals(status, response.statusCode(), response.body());
        assertEquals(invitesRetry, response.headers().firstValue("Retry-After").isPresent());
    }

    static void awaitThat(String description, Callable<Boolean> condition) {
        await(description).atMost(PATIENCE).pollInterval(Duration.ofMillis(20)).until(condition);
    }

    private HttpRequest.Builder request(String path) {
        return HttpRequest.newBuilder(address.resolve("/orders/" + path)).header("Customer", "ada").timeout(PATIENCE);
    }

    private CompletableFuture<HttpResponse<String>> send(HttpRequest.Builder request) {
        return http.sendAsync(request.build(), HttpResponse.BodyHandlers.ofString());
    }
}
