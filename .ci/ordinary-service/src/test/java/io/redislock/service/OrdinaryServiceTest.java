package io.redislock.service;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.service.Run.Extra;
import io.redislock.testsupport.Await;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.condition.EnabledIf;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** The guide's recipes in two fresh JVMs with two processors each, in which nothing is warmed up or exempted. */
@EnabledIf("isChosen")
class OrdinaryServiceTest {

    private static final List<String> JOBS = List.of("invoices", "prices", "cleanup", "archive");
    private static final List<String> IDS = List.of("1", "2", "3");
    private static final int CALLERS = 8;

    private static Database database;

    private final Deque<AutoCloseable> opened = new ArrayDeque<>();
    private final List<Instance> instances = new ArrayList<>();

    @BeforeAll
    static void startDatabase() throws Exception {
        database = new Database();
    }

    @AfterAll
    static void stopDatabase() throws IOException {
        if (database != null) {
            database.stop();
        }
    }

    @AfterEach
    void closeAll() throws Exception {
        instances.forEach(Instance::kill);
        for (AutoCloseable server : opened) {
            server.close();
        }
    }

    static Stream<Run> runs() {
        return Run.chosen().stream().filter(run -> run != Run.MAINTENANCE && !run.has(Extra.SLOW_WORK));
    }

    static boolean isChosen() {
        return runs().findAny().isPresent();
    }

    @ParameterizedTest
    @MethodSource("runs")
    void serviceWorksAndEnds(Run run) throws Exception {
        long start = System.nanoTime();
        try {
            start(run);
            // Before any request, so that the first use of the reactive template is a job's, under its lock.
            eachJobRunsAgain();
            if (run.has(Extra.EVICTION)) {
                evictionsEnd();
            }
            steadyCallsEnd(run);
            eachOrderIsChargedOnce();
            // BlockHound reports Spring's and Lettuce's own locks when two event loops use the template at once.
            eachReportIsBuiltOnce(run.has(Extra.BLOCKHOUND) ? 1 : CALLERS);
            eachProductIsDescribedOnce(run.has(Extra.BLOCKHOUND) ? 1 : CALLERS);
            if (run.has(Extra.REACTOR_TOOLS)) {
                callersShareAFailingBuild();
            }
            eachRoomIsBookedOnce();
            eachJobRunsAgain();
            sigtermEndsTheInstances();
            jobsRanToTheirEndWithoutOverlap();
            logsAreQuiet(run);
        } catch (Exception | AssertionError failure) {
            System.out.println("==== " + run + " FAILED: " + failure.getMessage());
            for (Instance instance : instances) {
                instance.printLogAndThreads();
            }
            throw new AssertionError(run + ": " + failure.getMessage(), failure);
        }
        System.out.println("==== " + run + " passed in " + since(start).toSeconds() + " s");
    }

    private void start(Run run) throws Exception {
        Guide guide = Guide.withShorterPeriods();
        Path folder = Files.createDirectories(Path.of("target/runs", run.name()).toAbsolutePath());
        String classPath = Build.compile(guide, run, folder);
        database.reset(guide.sql());
        Files.writeString(folder.resolve("application.yml"), guide.yaml(run.server.start(opened::push)));
        for (String name : List.of("first", "second")) {
            instances.add(new Instance(name, run, folder, classPath, database));
        }
        for (Instance instance : instances) {
            instance.awaitStart();
        }
    }

    private void eachJobRunsAgain() {
        List<Long> before = JOBS.stream().map(OrdinaryServiceTest::endedRuns).toList();
        for (String job : JOBS) {
            awaitAlive("the job '" + job + "' runs", () -> endedRuns(job) > before.get(JOBS.indexOf(job)));
        }
    }

    private static long endedRuns(String job) {
        return database.events(job).stream().filter("end"::equals).count();
    }

    private void evictionsEnd() {
        for (String id : IDS) {
            instances.forEach(instance -> assertThat(instance.ask("POST", "/prices/" + id)).isEqualTo("changed " + id));
        }
    }

    private void steadyCallsEnd(Run run) {
        // BlockHound sees a lock only while threads contend for it. The held lock must outlast its expiry.
        Duration length = Duration.ofSeconds(run.has(Extra.BLOCKHOUND) ? 30 : run.has(Extra.REFRESH) ? 12 : 2);
        long start = System.nanoTime();
        instances.forEach(instance -> instance.ask("POST", "/steady/start"));
        while (since(start).compareTo(length) < 0) {
            for (Instance instance : instances) {
                if (run.has(Extra.REFRESH)) {
                    instance.ask("POST", "/actuator/refresh");
                }
                long before = results(instance);
                awaitAlive("steady calls go on", () -> results(instance) > before + 500);
            }
        }
        for (Instance instance : instances) {
            assertThat(instance.ask("POST", "/steady/stop")).as("Works less results").isEqualTo("0");
        }
    }

    private static long results(Instance instance) {
        return Long.parseLong(instance.ask("POST", "/steady/results"));
    }

    private void eachOrderIsChargedOnce() {
        for (String id : IDS) {
            assertThat(together(CALLERS, "/orders/" + id + "/payment")).contains("200 receipt " + id)
                    .allMatch(response -> response.equals("200 receipt " + id) || response.startsWith("409 "));
        }
        assertThat(database.events("charge")).as("Charges").isEqualTo(IDS);
    }

    private void eachReportIsBuiltOnce(int callers) {
        for (String id : IDS) {
            assertThat(together(callers, "/reports/" + id)).containsOnly("200 report " + id);
            assertThat(together(callers, "/reports/" + id)).containsOnly("200 report " + id);
        }
        assertThat(database.events("build")).as("Builds").isEqualTo(IDS);
    }

    private void eachProductIsDescribedOnce(int callers) {
        for (int round = 0; round < 2; round++) {
            assertThat(together(callers, "/products/1")).containsOnly("200 product 1");
            assertThat(together(callers, "/products/unknown")).containsOnly("200 no product");
        }
        assertThat(database.events("describe")).as("Runs of the cached method").containsExactly("1", "unknown");
        assertThat(instances.get(0).ask("GET", "/actuator/metrics/cache.gets")).contains("products");
    }

    /** Each instance builds once, and again for a request that arrives after the failure. */
    private void callersShareAFailingBuild() {
        assertThat(together(CALLERS, "/reports/failing")).allMatch(response -> response.startsWith("500 "));
        assertThat(database.events("failure")).as("Failed builds").hasSizeLessThan(CALLERS);
    }

    private void eachRoomIsBookedOnce() {
        for (String id : IDS) {
            assertThat(together(CALLERS, "/rooms/" + id))
                    .containsOnly("200 true", "200 false").containsOnlyOnce("200 true");
        }
        assertThat(database.column("SELECT room FROM booking ORDER BY room")).as("Bookings").isEqualTo(IDS);
        assertThat(database.events("invoice")).as("Invoices").isEqualTo(IDS);
    }

    private void sigtermEndsTheInstances() throws InterruptedException {
        instances.forEach(Instance::terminate);
        for (Instance instance : instances) {
            instance.awaitEnd();
        }
    }

    private void jobsRanToTheirEndWithoutOverlap() {
        for (String job : JOBS) {
            assertThat(String.join(" ", database.events(job))).as("Runs of '%s'", job).matches("(start end ?)+");
        }
    }

    /** A run that blocks the event loop on purpose is rightly told so, if connecting takes long enough. */
    private void logsAreQuiet(Run run) throws IOException {
        for (Instance instance : instances) {
            assertThat(instance.log().stream().filter(line -> line.matches("\\S+ (WARN|ERROR) io\\.redislock.*")
                    || line.contains("BlockingOperationError"))
                    .filter(line -> !(run.has(Extra.CONNECTS_ON_THE_LOOP) && line.matches(".*loop \\S+ is blocked.*"))))
                    .as("Warnings, and reports of BlockHound").isEmpty();
        }
    }

    /** The responses to that many requests to each instance, all sent at once. */
    private List<String> together(int callers, String path) {
        List<CompletableFuture<String>> sent =
                IntStream.range(0, 2 * callers).mapToObj(i -> instances.get(i % 2).send("POST", path)).toList();
        probeLiveness();
        return sent.stream().map(CompletableFuture::join).toList();
    }

    private void awaitAlive(String what, BooleanSupplier condition) {
        Await.until(what, () -> {
            probeLiveness();
            return condition.getAsBoolean();
        });
    }

    private void probeLiveness() {
        instances.forEach(instance -> instance.ask("GET", "/actuator/health/liveness"));
    }

    private static Duration since(long nanoTime) {
        return Duration.ofNanos(System.nanoTime() - nanoTime);
    }
}
