package io.redislock.reactor.waiting;

import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.waiting.FairnessWorker.Grant;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import io.redislock.testsupport.Rounds;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import static org.assertj.core.api.Assertions.assertThat;

/**
 * Processes whose callers all want one key, all the time: every process gets its share, every caller its turn, and no
 * two hold it at once. Prints the figures.
 */
@Tag("thorough")
class ProcessFairnessTest {

    private static final int PROCESSES = 4;
    private static final int CALLERS = 16;
    /** An equal share is 25 %. */
    private static final double LEAST_SHARE = 0.15;
    /**
     * A process hands the lock on among its callers for some 20 ms, so every caller has its turn within some 100 ms.
     * This leaves room for the process that is not the next, nor the one after it, and for a machine with few cores.
     */
    private static final Duration LONGEST_WAIT = Duration.ofSeconds(2);
    /** Work that takes longer makes turns longer: when so many grants for each caller are over, all have had theirs. */
    private static final int LONGEST_WAIT_IN_ROUNDS = 2;
    private static final Duration TIME = Duration.ofSeconds(10 + Rounds.of(20));
    /** A round trip. */
    private static final Duration FARTHER = Duration.ofMillis(6);

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn();

    private final List<FairnessProcess> processes = new ArrayList<>();
    private final MachinePauses pauses = new MachinePauses();

    @AfterEach
    void end() {
        pauses.close();
        processes.forEach(FairnessProcess::close);
    }

    @ParameterizedTest(name = "{0} ms of work")
    @ValueSource(ints = {0, 1, 10, 50})
    void everyProcessGetsItsShareAndEveryCallerItsTurn(int millisOfWork) {
        Duration work = Duration.ofMillis(millisOfWork);
        String key = FIXTURE.freshKey();
        long before = System.nanoTime();
        for (int i = 0; i < PROCESSES; i++) {
            processes.add(FairnessProcess.start(FIXTURE.server().uri(), key, CALLERS, work));
        }
        for (FairnessProcess process : processes) {
            assertThat(process.awaitReady()).as("a clock that all processes share")
                    .isBetween(before, System.nanoTime());
        }
        FIXTURE.resetStats();

        long end = run();

        List<Long> shares = grantsByProcess(end);
        long total = shares.stream().mapToLong(share -> share).sum();
        List<Grant> all = inOrder();
        Duration worst = all.stream().map(grant -> grant.waited().minus(pauses.between(grant.asked(), grant.began())))
                .max(Comparator.naturalOrder()).orElse(Duration.ZERO);
        System.out.printf("%d processes, %d callers each, %d ms of work, %d s: %s; %,.0f grants per second, "
                        + "%.2f commands for each; the worst wait was %d ms%n", PROCESSES, CALLERS, work.toMillis(),
                TIME.toSeconds(), shares.stream().map(share -> String.format("%.1f %%", 100.0 * share / total))
                        .collect(Collectors.joining(", ")), 1e9 * total / TIME.toNanos(),
                (double) (FIXTURE.attempts() + FIXTURE.scriptCalls()) / all.size(), worst.toMillis());

        assertThat(processes).flatExtracting(FairnessProcess::errors).isEmpty();
        assertThat(overlaps(all)).as("grants while another was held").isZero();
        assertThat(shares).as("grants by process")
                .allSatisfy(share -> assertThat((double) share / total).isGreaterThanOrEqualTo(LEAST_SHARE));
        assertThat(processes).flatExtracting(FairnessProcess::grants).as("grants by caller")
                .allSatisfy(grants -> assertThat(until(end, grants)).isPositive());
        Duration round = TIME.multipliedBy(PROCESSES * CALLERS).dividedBy(total);
        assertThat(worst).as("the worst wait")
                .isLessThanOrEqualTo(LONGEST_WAIT.plus(round.multipliedBy(LONGEST_WAIT_IN_ROUNDS)));
    }

    @Test
    void aProcessFartherFromRedisGetsATenthAtLeast() {
        try (FaultProxy proxy = FaultProxy.to(FIXTURE.server())) {
            proxy.delayRequests(FARTHER.dividedBy(2));
            proxy.delayReplies(FARTHER.dividedBy(2));
            String key = FIXTURE.freshKey();
            for (String uri : List.of(FIXTURE.server().uri(), proxy.uri())) {
                processes.add(FairnessProcess.start(uri, key, 8, Duration.ofMillis(1)));
            }
            processes.forEach(FairnessProcess::awaitReady);

            List<Long> grants = grantsByProcess(run());

            System.out.printf("near: %d grants; %d ms farther: %d grants%n", grants.get(0), FARTHER.toMillis(),
                    grants.get(1));
            assertThat(processes).flatExtracting(FairnessProcess::errors).isEmpty();
            assertThat(overlaps(inOrder())).as("grants while another was held").isZero();
            assertThat((double) grants.get(1) / (grants.get(0) + grants.get(1))).isGreaterThanOrEqualTo(0.1);
        }
    }

    /** Lets all processes contend. Returns when the time was over. */
    private long run() {
        long start = System.nanoTime();
        processes.forEach(process -> process.go(TIME));
        processes.forEach(process -> process.awaitResult(TIME.plus(Await.PATIENCE)));
        return start + TIME.toNanos();
    }

    private List<Long> grantsByProcess(long end) {
        return processes.stream()
                .map(process -> process.grants().stream().mapToLong(grants -> until(end, grants)).sum())
                .toList();
    }

    /** Those who waited at the end were still served, but by then not everybody asked again. */
    private static long until(long end, List<Grant> grants) {
        return grants.stream().filter(grant -> grant.began() - end < 0).count();
    }

    private List<Grant> inOrder() {
        return processes.stream()
                .flatMap(process -> process.grants().stream())
                .flatMap(List::stream)
                .sorted(Comparator.comparingLong(Grant::began))
                .toList();
    }

    private static long overlaps(List<Grant> inOrder) {
        long overlaps = 0;
        long latestEnd = Long.MIN_VALUE;
        for (Grant grant : inOrder) {
            if (grant.began() < latestEnd) {
                overlaps++;
            }
            latestEnd = Math.max(latestEnd, grant.ended());
        }
        return overlaps;
    }
}
