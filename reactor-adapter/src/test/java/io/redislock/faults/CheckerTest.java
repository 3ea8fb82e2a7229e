package io.redislock.faults;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

import static org.assertj.core.api.Assertions.assertThat;

/** What the checker takes for a broken promise, and what not. {@link MutantsTest} shows it mistakes that were made. */
class CheckerTest {

    private static final Duration RECOVERY = Duration.ofSeconds(3);

    private final List<Event> events = new ArrayList<>();

    @Test
    void holdersInTurnAreFine() {
        a("0 begun 1 k 2000 -", "10 granted 1 k 1990 7", "500 extended 1 k 2400 -", "1000 released 1 k 0 -");
        b("900 begun 1 k 2000 -", "1001 granted 1 k 2980 8", "1002 released 1 k 0 -");

        assertThat(violations()).isEmpty();
    }

    @Test
    void callsOfProcessesWithSimilarNamesAreToldApart() {
        add("client-1", "0 begun 11 k 2000 -", "10 busy 11 k 0 -");
        add("client-11", "20 begun 1 k 2000 -", "30 busy 1 k 0 -");

        assertThat(violations()).isEmpty();
    }

    @Test
    void secondHolderIsAViolation() {
        a("0 begun 1 k 2000 -", "10 granted 1 k 1990 7", "500 extended 1 k 2400 -", "2300 released 1 k 0 -");
        b("900 begun 1 k 2000 -", "2200 granted 1 k 2980 8", "2201 released 1 k 0 -");

        assertThat(violations()).containsExactly("Two holders of k for 1 ms");
    }

    @Test
    void reportNamesEveryKindAndShowsTheGravestAlthoughAnotherIsShorter() {
        a("0 begun 1 k 2000 -", "10 granted 1 k 1990 7", "300 released 1 k 0 -");
        b("100 begun 1 k 2000 -", "200 granted 1 k 2100 8", "201 released 1 k 0 -");
        b("0 begun 2 j 2000 -", "1 failed 2 j 0 bug", "2 begun 3 j 2000 -", "3 failed 3 j 0 bug");
        Checker checker = checker();
        checker.violations.add(0, Checker.Violation.of(Rule.NO_LEAK, "a leaked"));

        Report report = new Report(Topology.SINGLE, 1, new History(events), checker);

        assertThat(report.toString().lines().skip(1)).hasSize(11).startsWith("- Two holders of k for 1 ms",
                "- A call for j failed unexpectedly (2 of this kind)", "- a leaked", "", "Two holders of k for 1 ms:");
        assertThat(Timeline.page(report)).containsSubsequence("<h2>Two holders", "<h2>A call for j", "<h2>a leaked");
    }

    @Test
    void secondHolderAfterADocumentedLossIsCounted() {
        a("0 begun 1 k 2000 -", "10 granted 1 k 1990 7", "1100 lost 1 k 0 DELETED");
        b("900 begun 1 k 2000 -", "1001 granted 1 k 2980 8", "1102 released 1 k 0 -");
        faults("1000 fault 1 - 1 FLUSHALL", "1000 over 1 - 0 FLUSHALL");

        Checker checker = checker();

        assertThat(checker.violations).isEmpty();
        assertThat(checker.lostExclusions).isOne();
    }

    @Test
    void documentedLossExplainsNothingAfterAnExpiry() {
        a("0 begun 1 k 1000 -", "10 granted 1 k 990 7", "900 extended 1 k 3000 -", "2500 released 1 k 0 -");
        b("900 begun 1 k 1000 -", "2300 granted 1 k 3290 8", "2400 released 1 k 0 -");
        faults("1000 fault 1 - 1 FLUSHALL", "1000 over 1 - 0 FLUSHALL");

        assertThat(violations()).containsExactly("Two holders of k for 100 ms");
    }

    @Test
    void faultThatLosesNothingExplainsNoSecondHolder() {
        a("0 begun 1 k 2000 -", "10 granted 1 k 1990 7", "1100 released 1 k 0 -");
        b("900 begun 1 k 2000 -", "1001 granted 1 k 2980 8", "1102 released 1 k 0 -");
        faults("1000 fault 1 - 0 cut", "1000 over 1 - 0 cut");

        assertThat(violations()).containsExactly("Two holders of k for 99 ms");
    }

    @Test
    void slowReplyMayBringTheLeaseThatWasLost() {
        a("0 begun 1 k 2000 -", "300 granted 1 k 1990 -", "310 lost 1 k 0 TAKEN_OVER");
        b("200 begun 1 k 2000 -", "201 granted 1 k 2190 -", "400 released 1 k 0 -");
        faults("100 fault 1 - 1 FLUSHALL", "101 over 1 - 0 FLUSHALL");

        assertThat(violations()).isEmpty();
    }

    @Test
    void documentedLossExcusesOnlyThePermitsThatItMayHaveLost() {
        holds(1, CallRole.PERMIT, 0, 900);
        faults("100 fault 1 - 1 FLUSHALL", "101 over 1 - 0 FLUSHALL");
        holds(2, CallRole.PERMIT, 200, 900);
        holds(3, CallRole.PERMIT, 300, 900);
        assertThat(violations()).isEmpty();
        assertThat(checker().lostExclusions).isOne();

        holds(4, CallRole.PERMIT, 400, 450);
        assertThat(violations()).containsExactly("More than 2 permits of k for 50 ms");
    }

    @Test
    void readersShareWithEachOtherButNotWithAWriter() {
        holds(1, CallRole.READER, 0, 100);
        holds(2, CallRole.READER, 10, 50);
        assertThat(violations()).isEmpty();

        holds(3, CallRole.WRITER, 90, 200);
        holds(4, CallRole.READER, 180, 300);
        assertThat(violations()).containsExactly(
                "A reader beside a writer of k for 10 ms", "A reader beside a writer of k for 20 ms");
    }

    @Test
    void sumChangesOnlyAfterADocumentedLoss() {
        holds(1, CallRole.ACCOUNT, 5000, 5100);
        a("5050 transferred 1 k -7 -");
        faults("0 fault 1 - 1 FLUSHALL", "1 over 1 - 0 FLUSHALL");
        assertThat(violations()).containsExactly("The sum of the balances changed by -7");

        faults("4900 fault 2 - 1 FLUSHALL", "4901 over 2 - 0 FLUSHALL");
        assertThat(violations()).isEmpty();
    }

    @Test
    void transferWaitsOnlyWhileAnotherOneWorks() {
        b("0 begun 1 other 2000 ACCOUNT", "1500 busy 1 other 0 -");
        assertThat(violations()).containsExactly("A call waited 1500 ms for other, which was free");

        holds(1, CallRole.ACCOUNT, 0, 1400);
        assertThat(violations()).isEmpty();
    }

    @Test
    void kindThatWasNeverGrantedIsMissing() {
        holds(1, CallRole.READER, 0, 10);
        b("0 begun 1 k 2000 WRITER", "5 busy 1 k 0 -");
        FaultRunCoverage coverage = new FaultRunCoverage(Topology.REDLOCK);

        coverage.add(new History(events));

        assertThat(coverage.untestedCases()).contains("writer grants").doesNotContain("reader grants", "permit grants");
    }

    private void holds(int call, CallRole role, int from, int to) {
        a(from + " begun " + call + " k 2000 " + role.name(), from + " granted " + call + " k " + (from + 2000) + " -",
                to + " released " + call + " k 0 -");
    }

    @Test
    void onlySafeWorkKeepsItsLockAfterACancel() {
        a("0 begun 1 k 2000 -", "10 granted 1 k 1990 -", "20 cancelled 1 k 0 -");
        b("0 begun 1 k 2000 -", "30 granted 1 k 2000 -", "90 released 1 k 0 -");
        assertThat(violations()).isEmpty();

        a("10 entered 1 k 0 -", "50 exited 1 k 0 -");
        assertThat(violations()).containsExactly("Overlapping work under k for 20 ms");
    }

    @Test
    void safeWorkIsCoveredAfterTheMaximumHoldUntilItsLeaseEnds() {
        a("0 begun 1 k 100 -", "10 entered 1 k 0 -", "10 granted 1 k 100 -", "20 lost 1 k 0 MAX_HOLD_REACHED",
                "500 exited 1 k 0 -");
        b("0 begun 1 k 2000 -", "101 granted 1 k 2000 -", "110 released 1 k 0 -");
        assertThat(violations()).isEmpty();

        b("0 begun 2 k 2000 -", "30 granted 2 k 2000 -", "35 released 2 k 0 -");
        assertThat(violations()).containsExactly("Overlapping work under k for 5 ms");
    }

    @ParameterizedTest
    @ValueSource(strings = {"1600 probe 0 k 0 -", "1600 control 0 k 0 timeout"})
    void outageIsThreeSecondsWithoutALockOrAFailureOfTheControl(String interruption) {
        faults("0 fault 1 - 1 failover");
        for (int millis = 0; millis < 3000; millis += 250) {
            a(millis + " control 0 k 0 -", millis + " probe 0 k 0 unavailable", millis + " probe 0 other 0 -");
            b(millis + " probe 0 k 0 -");
        }
        assertThat(violations()).isEmpty();

        a("3000 control 0 k 0 -");
        assertThat(violations()).containsExactly("No lock beside k for 3 s, while plain Lettuce worked");

        a(interruption);
        assertThat(violations()).isEmpty();
    }

    @Test
    void processThatStoodStillHadNoOutage() {
        a("0 control 0 k 0 -", "9000 control 0 k 0 -", "9250 control 0 k 0 -");

        assertThat(violations()).isEmpty();
    }

    @Test
    void leaseThatIsHandedOnIsCounted() {
        a("0 begun 1 k 2000 -", "10 granted 1 k 1990 -", "11 released 1 k 0 -",
                "1 begun 2 k 2000 -", "12 granted 2 k 1990 -", "13 released 2 k 0 -",
                "2 begun 3 k 2000 -", "14 granted 3 k 2003 -", "15 released 3 k 0 -");

        assertThat(checker().handedOn).isOne();
    }

    @Test
    void callHasExactlyOneOutcome() {
        a("0 begun 1 k 2000 -", "1 busy 1 k 0 -", "2 busy 1 k 0 -",
                "3 begun 2 k 2000 -",
                "4 begun 3 k 2000 -", "5 cancelled 3 k 0 -",
                "6 begun 4 k 2000 -", "7 cancelled 4 k 0 -", "7 busy 4 k 0 -",
                "8 ended 0 - 0 -");
        b("0 begun 1 k 2000 -"); // it was killed

        assertThat(violations()).containsExactlyInAnyOrder("A call for k had 2 outcomes", "A call for k never ended");
    }

    @Test
    void lossIsToldWhenTheProcessCan() {
        a("0 begun 1 k 1000 -", "1 granted 1 k 1000 -", "1900 lost 1 k 0 EXPIRED",
                "3000 begun 2 k 1000 -", "3001 granted 2 k 4000 -", "5200 lost 2 k 0 EXPIRED");
        assertThat(violations()).containsExactly("The holder of k was not told that its lease is over");

        a("4000 alive 0 - 0 -", "5000 alive 0 - 0 -");
        assertThat(violations()).as("it stood still").isEmpty();
    }

    @Test
    void processThatStoodStillUntilItWasKilledToldNothing() {
        a("0 alive 0 - 0 -", "0 begun 1 k 1000 -", "1 granted 1 k 1000 -", "100 alive 0 - 0 -",
                "2500 begun 2 k 1000 -");

        assertThat(violations()).isEmpty();
    }

    @Test
    void freeLockIsHadWithinASecondUnlessSomethingFails() {
        a("0 begun 1 k 1000 -", "1 granted 1 k 1000 -", "10 released 1 k 0 -");
        b("5 begun 1 k 1000 -", "1500 granted 1 k 2500 -", "1600 released 1 k 0 -");
        assertThat(violations()).containsExactly("A call waited 1490 ms for k, which was free");

        faults("0 fault 1 - 0 black hole", "2 over 1 - 0 black hole");
        assertThat(violations()).as("there was a fault just before").isEmpty();
    }

    @Test
    void deadWaiterExcusesAFreeLockOnlyDuringTheRecovery() {
        faults("0 fault 1 - 0 client dies", "1 over 1 - 0 client dies");
        a("0 begun 1 k 1000 -", "3000 granted 1 k 4000 -", "3001 released 1 k 0 -");
        assertThat(violations()).isEmpty();

        a("3100 begun 2 k 1000 -", "4200 busy 2 k 0 -");
        assertThat(violations()).containsExactly("A call waited 1100 ms for k, which was free");
    }

    @Test
    void processStarvesUnlessOneOfItsCallersHasATurn() {
        overtake(21, 100);
        assertThat(violations()).containsExactly("A call for k starved while another process had 21 turns");

        a("0 begun 2 k 1000 -", "1050 granted 2 k 2000 -", "1051 released 2 k 0 -");
        assertThat(violations()).isEmpty();
    }

    @Test
    void grantsInQuickSuccessionAreOneTurn() {
        overtake(25, 2);

        assertThat(checker().mostTurns).isOne();
    }

    @Test
    void turnsDuringTheRecoveryDoNotCount() {
        overtake(40, 100);
        faults("0 fault 1 - 0 cut", "1 over 1 - 0 cut");

        assertThat(checker().mostTurns).isEqualTo(10);
    }

    private void overtake(int times, int everyMillis) {
        a("0 begun 1 k 1000 -", (times + 1) * everyMillis + " busy 1 k 0 -");
        for (int call = 1; call <= times; call++) {
            int at = call * everyMillis;
            b(at + " begun " + call + " k 9000 -", at + " granted " + call + " k 9000 -",
                    (at + 1) + " released " + call + " k 0 -");
        }
    }

    @Test
    void keyIsGoneASecondAfterItsExpiry() {
        a("0 begun 1 k 1000 -", "1 granted 1 k 1000 -", "10 released 1 k 0 -");
        faults("1900 seen 0 k 1900 -");
        assertThat(violations()).isEmpty();

        faults("2900 seen 0 k 2900 -");
        assertThat(violations()).containsExactly("k was there 1890 ms after it should have expired");
    }

    @Test
    void updatesAreLostOnlyWithoutFencing() {
        a("0 begun 1 k 2000 -", "10 granted 1 k 1990 -", "11 wrote 1 k 5 -", "12 released 1 k 0 -");
        b("0 begun 1 k 2000 -", "20 granted 1 k 1990 -", "21 wrote 1 k 5 -", "22 released 1 k 0 -");
        assertThat(checker().lostUpdates).isOne();
        assertThat(violations()).isEmpty();

        b("30 begun 2 k 2000 -", "31 granted 2 k 1990 9", "32 wrote 2 k 5 -", "33 released 2 k 0 -");
        assertThat(violations()).containsExactly("An update under k was lost, although it is fenced");
    }

    @Test
    void aReplacedPrimaryMustBeLeftWithinThreeSecondsWithoutOtherFaults() {
        faults("0 fault 1 - 1 " + ReplacedPrimaryCheck.FAULT_NAME, "9000 over 1 - 1 " + ReplacedPrimaryCheck.FAULT_NAME,
                "1500 fault 0 - 1 " + Round.OTHER_OWNERS, "4900 stayed 0 k 2000 -");
        assertThat(violations()).isEmpty();

        faults("5500 stayed 0 k 2000 -");
        assertThat(violations()).containsExactly(
                "A process was still on the old primary 3500 ms after it was replaced");

        faults("0 fault 2 - 0 client stands still", "3000 over 2 - 0 client stands still");
        assertThat(violations()).isEmpty();
    }

    @Test
    void lineThatWasCutOffIsLeftOut(@TempDir Path folder) throws IOException {
        Files.writeString(folder.resolve("killed"), "1 begun 1 k 2000 -\n2 granted 1 k 19");

        assertThat(History.read(folder).events).hasSize(1);
    }

    private List<String> violations() {
        return checker().violations.stream().map(Checker.Violation::what).toList();
    }

    private Checker checker() {
        return new Checker(new History(events), RECOVERY);
    }

    private void a(String... lines) {
        add("a", lines);
    }

    private void b(String... lines) {
        add("b", lines);
    }

    private void faults(String... lines) {
        add("faults", lines);
    }

    /** Their times are in milliseconds, and so are the numbers that are times. */
    private void add(String process, String... lines) {
        for (String line : lines) {
            Event event = Event.parse(process, line);
            boolean isTime = switch (event.kind()) {
                case BEGUN, GRANTED, EXTENDED, SEEN, STAYED -> true;
                default -> false;
            };
            events.add(new Event(process, event.nanos() * 1_000_000, event.kind(), event.call(), event.key(),
                    isTime ? event.number() * 1_000_000 : event.number(), event.note()));
        }
    }
}
