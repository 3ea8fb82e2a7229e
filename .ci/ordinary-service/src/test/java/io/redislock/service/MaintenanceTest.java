package io.redislock.service;

import static java.util.concurrent.TimeUnit.SECONDS;

import io.redislock.testsupport.RedisNode;
import io.redislock.testsupport.ReplicatedRedis;
import io.redislock.testsupport.Sentinels;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import org.assertj.core.api.SoftAssertions;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIf;

/**
 * What routine maintenance of Redis costs a service with default options. A shorter expiry or a retry would hide a key
 * that stays busy, so there is neither, and the guide's jobs keep their periods.
 *
 * <p>Each phase is watched for a set time, because what it looks for should not happen. A missed bound fails the test
 * only after the last phase, so that two releases can be compared in full.
 */
@EnabledIf("isChosen")
class MaintenanceTest {

    private static final int INSTANCES = 2;

    /** Far more than a failover takes on a busy machine, and well below the 30 s of a key that is left to expire. */
    private static final Duration LONGEST_PAUSE = Duration.ofSeconds(20);

    /** A few for each connection and each key, but not one for each failed request. */
    private static final int WARNINGS_OF_A_FAILURE = 60;

    private final Path folder = Path.of("target/runs", Run.MAINTENANCE.name()).toAbsolutePath();
    private final Deque<AutoCloseable> opened = new ArrayDeque<>();
    private final List<Instance> instances = new ArrayList<>();
    private final List<Phase> phases = new ArrayList<>();
    private final Customers customers = new Customers();
    private final Operator operator = new Operator(instances, customers);
    private final SoftAssertions bounds = new SoftAssertions();

    private ReplicatedRedis redis;
    private Sentinels sentinels;
    private CommandRates withoutTheService;

    static boolean isChosen() {
        return Run.chosen().contains(Run.MAINTENANCE);
    }

    @AfterEach
    void closeAll() throws Exception {
        customers.close();
        instances.forEach(Instance::kill);
        for (AutoCloseable server : opened) {
            server.close();
        }
    }

    @Test
    void maintenanceCostsSeconds() throws Exception {
        Files.createDirectories(folder);
        try {
            start();
            idle("idle");
            steadyRequests();
            plannedFailover();
            deadSentinel();
            killedPrimary();
            shortOutage();
            idle("idle again");
        } catch (Exception | AssertionError failure) {
            bounds.fail("The run ended early: " + failure, failure);
            for (Instance instance : instances) {
                instance.printLogAndThreads();
            }
        } finally {
            String table = Table.of(phases);
            String verdict = bounds.errorsCollected().isEmpty() ? "passed" : "FAILED";
            System.out.println("==== " + Run.MAINTENANCE + " " + verdict + "\n" + table);
            Files.writeString(folder.resolve("table.md"), table + "\n");
        }
        bounds.assertAll();
    }

    private void start() throws Exception {
        redis = ReplicatedRedis.start(1, "appendonly yes");
        opened.push(redis);
        sentinels = Sentinels.watch(redis);
        opened.push(sentinels);
        Database database = new Database();
        opened.push(database::stop);

        Guide guide = Guide.asPrinted();
        String classPath = Build.compile(guide, Run.MAINTENANCE, folder);
        database.reset(guide.sql());
        Files.writeString(folder.resolve("application.yml"), guide.yaml(Server.settingsOf(sentinels)));
        withoutTheService = CommandRates.measure(redis.primary(), sentinels.servers(), 3);
        for (String name : List.of("first", "second")) {
            instances.add(new Instance(name, Run.MAINTENANCE, folder, classPath, database));
        }
        for (Instance instance : instances) {
            instance.awaitStart();
            instance.ask("POST", "/stock/0");
        }
        endPhase("start", Map.of());
    }

    /** No request arrives, but the jobs ask for their locks. */
    private void idle(String name) throws Exception {
        CommandRates rates = CommandRates.measure(redis.primary(), sentinels.servers(), 6);
        Phase phase = endPhase(name, Map.of(
                Phase.REDIS_COMMANDS, Math.round(rates.primary() - withoutTheService.primary()),
                Phase.SENTINEL_COMMANDS, Math.round(rates.sentinels() - withoutTheService.sentinels()),
                Phase.THREADS, operator.threads(""),
                Phase.LIBRARY_THREADS, operator.threads("redislock")));

        warnsAtMost(phase, 0);
        Map.of(Phase.REDIS_COMMANDS, 20, Phase.SENTINEL_COMMANDS, 15, Phase.THREADS, 60, Phase.LIBRARY_THREADS, 15)
                .forEach((cost, perInstance) -> atMost(phase, cost, phase.costs().get(cost), INSTANCES * perInstance));
    }

    private void steadyRequests() throws Exception {
        customers.arrive(instances);
        Phase phase = watch("steady", 4);

        serves(phase, "200");
        warnsAtMost(phase, 0);
    }

    /** Without a pause of writes, so the locks that the old primary grants in its last moments are lost. */
    private void plannedFailover() throws Exception {
        sentinels.failover();

        survivesFailover(watch("planned failover", 12));
    }

    /** One refuses connections, and another accepts them but never answers. The primary is healthy. */
    private void deadSentinel() throws Exception {
        sentinels.servers().get(0).kill();
        sentinels.servers().get(1).pause();
        SECONDS.sleep(22);
        sentinels.revive();
        Phase phase = watch("dead Sentinel", 3);

        serves(phase, "200");
        int threeForEachSentinel = 3 * 2;
        warnsAtMost(phase, INSTANCES * threeForEachSentinel);
    }

    private void killedPrimary() throws Exception {
        RedisNode old = redis.primary();
        old.kill();
        sentinels.primaryOtherThan(old);
        old.restart();

        survivesFailover(watch("killed primary", 10));
    }

    /** The primary returns with its data before the Sentinels give up on it. */
    private void shortOutage() throws Exception {
        RedisNode primary = redis.primary();
        primary.kill();
        SECONDS.sleep(10);
        Phase outage = endPhase("outage", Map.of());

        // Work that had begun still ends with a 200.
        respondsOnly(outage, "200", "503");
        warnsAtMost(outage, WARNINGS_OF_A_FAILURE);
        bounds.assertThat(outage.meter("redislock.acquire unavailable")).as("outage: unavailable locks").isPositive();
        bounds.assertThat(outage.meter("tasks.scheduled.execution ERROR"))
                .as("outage: runs of jobs that Spring counts as ERROR, against SUCCESS")
                .isGreaterThan(outage.meter("tasks.scheduled.execution SUCCESS"));

        primary.restart();
        SECONDS.sleep(8);
        customers.awaitEachKey();
        customers.leave();
        Phase recovery = endPhase("recovery", Map.of());

        serves(recovery, "200", "503");
        warnsAtMost(recovery, WARNINGS_OF_A_FAILURE);
    }

    /** Goes on for longer while a key pauses, so that the table has the whole pause and the next phase starts well. */
    private Phase watch(String name, int seconds) throws Exception {
        SECONDS.sleep(seconds);
        customers.awaitEachKey();
        return endPhase(name, Map.of());
    }

    private Phase endPhase(String name, Map<String, Long> costs) throws IOException {
        Phase phase = operator.endPhase(name, costs);
        phases.add(phase);
        return phase;
    }

    /** Each instance may lose each lock, which is a 500. */
    private void survivesFailover(Phase phase) {
        serves(phase, "200", "500", "503");
        atMost(phase, "responses with 500", phase.responses("500"), INSTANCES * Customers.KEYS);
        warnsAtMost(phase, WARNINGS_OF_A_FAILURE);
    }

    private void serves(Phase phase, String... statuses) {
        respondsOnly(phase, statuses);
        bounds.assertThat(phase.longestPause()).as("%s: the longest pause", phase.name()).isLessThan(LONGEST_PAUSE);
    }

    private void respondsOnly(Phase phase, String... statuses) {
        bounds.assertThat(phase.responses().keySet()).as("%s: statuses", phase.name())
                .isNotEmpty().isSubsetOf(statuses);
    }

    private void warnsAtMost(Phase phase, long warnings) {
        atMost(phase, "warnings", phase.logged("WARN"), warnings);
        atMost(phase, "errors", phase.logged("ERROR"), 0);
    }

    private void atMost(Phase phase, String what, long seen, long bound) {
        bounds.assertThat(seen).as("%s: %s", phase.name(), what).isLessThanOrEqualTo(bound);
    }
}
