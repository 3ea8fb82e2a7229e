package io.redislock.service;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.SetArgs;
import io.lettuce.core.api.sync.RedisCommands;
import io.redislock.service.Run.Extra;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.EmbeddedRedis;
import java.io.IOException;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.condition.EnabledIf;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * A deployment ends an instance that has its cache on a Redis that evicts, and its locks on another. A payment whose
 * client has given up and the guide's cron jobs are running, so only the default drain lets them finish. The
 * payment is waiting for its provider's HTTP response, which arrives while the locks drain.
 */
@EnabledIf("isChosen")
class DeploymentTest {

    private static final List<String> JOBS = List.of("archive", "invoices");
    private static final String PAYMENT_LOCK = "shop:order:1";
    private static final String CACHE_ENTRY = "products::1";

    private final Deque<AutoCloseable> opened = new ArrayDeque<>();

    private Database database;
    private RedisCommands<String, String> cache;
    private RedisCommands<String, String> locks;
    private PaymentProvider provider;
    private Instance instance;

    static Stream<Run> runs() {
        return Run.chosen().stream().filter(run -> run.has(Extra.SLOW_WORK));
    }

    static boolean isChosen() {
        return runs().findAny().isPresent();
    }

    @AfterEach
    void closeAll() throws Exception {
        for (AutoCloseable resource : opened) {
            resource.close();
        }
    }

    @ParameterizedTest
    @MethodSource("runs")
    void sigtermLetsRunningWorkFinishAndReleasesItsLocks(Run run) throws Exception {
        long start = System.nanoTime();
        start(run);
        try {
            instance.awaitStart();
            paymentAndJobsBegin();
            cacheEvictsAndLocksStay();

            instance.terminate();
            Await.until("the payment writes to the cache's Redis while the locks drain",
                    () -> cache.exists("finished:charge") == 1);
            provider.respond();
            instance.awaitEnd();

            workHasFinished();
            locksWereReleased();
            assertThat(instance.log()).as("The log")
                    .noneMatch(line -> line.matches("\\S+ (WARN|ERROR) io\\.redislock.*"));
        } catch (Exception | AssertionError failure) {
            System.out.println("==== " + run + " FAILED: " + failure.getMessage());
            instance.printLogAndThreads();
            throw failure;
        }
        long seconds = Duration.ofNanos(System.nanoTime() - start).toSeconds();
        System.out.println("==== " + run + " passed in " + seconds + " s");
    }

    private void start(Run run) throws Exception {
        EmbeddedRedis ofCache = EmbeddedRedis.start("maxmemory 8mb", "maxmemory-policy volatile-lru");
        cache = connect(ofCache);
        EmbeddedRedis ofLocks = EmbeddedRedis.start();
        locks = connect(ofLocks);
        database = new Database();
        opened.push(database::stop);
        provider = new PaymentProvider();
        opened.push(provider);

        Guide guide = Guide.withShorterPeriods().withLocksOn(ofLocks.uri());
        Path folder = Files.createDirectories(Path.of("target/runs", run.name()).toAbsolutePath());
        String classPath = Build.compile(guide, run, folder);
        database.reset(guide.sql());
        Files.writeString(folder.resolve("application.yml"), guide.yaml(List.of("url: " + ofCache.uri()))
                + "---\nshop.provider-url: " + provider.url() + "\n");
        instance = new Instance("only", run, folder, classPath, database);
        opened.push(instance::kill);
    }

    private RedisCommands<String, String> connect(EmbeddedRedis server) {
        opened.push(server);
        RedisClient client = RedisClient.create(server.uri());
        opened.push(client);
        return client.connect().sync();
    }

    private void paymentAndJobsBegin() throws IOException {
        Socket customer = instance.begin("POST", "/orders/1/payment");
        try (customer) {
            Await.until("the payment and both jobs are running",
                    () -> instance.ask("GET", "/slow-work").equals("archive charge invoices"));
            Await.until("the provider has the charge", provider::hasCharged);
        }
    }

    private void cacheEvictsAndLocksStay() {
        assertThat(instance.ask("POST", "/products/1")).isEqualTo("product 1");
        Await.until("the product is cached", () -> cache.exists(CACHE_ENTRY) == 1);
        assertThat(locks.exists(CACHE_ENTRY)).as("Cache entries among the locks").isZero();

        String filler = "x".repeat(100_000);
        Await.until("the product is evicted", () -> {
            for (int i = 0; i < 100; i++) {
                cache.set("filler:" + i, filler, SetArgs.Builder.ex(Duration.ofHours(1)));
            }
            return cache.ttl(CACHE_ENTRY) < 0;
        });

        assertThat(locks.exists(PAYMENT_LOCK)).as("The payment's lock").isOne();
        JOBS.forEach(job -> assertThat(locks.exists("shop:" + job)).as("The lock of '%s'", job).isOne());
    }

    private void workHasFinished() {
        assertThat(database.events("charge")).as("Charges").containsExactly("1");
        for (String job : JOBS) {
            assertThat(database.events(job)).as("Runs of '%s'", job).containsExactly("start", "end");
            assertThat(cache.get("finished:" + job)).as("The write of '%s'", job).isEqualTo("yes");
        }
    }

    private void locksWereReleased() {
        assertThat(locks.exists(PAYMENT_LOCK)).as("The payment's lock").isZero();
        JOBS.forEach(job -> assertThat(locks.exists("shop:" + job)).as("The lock of '%s'", job).isZero());
    }
}
