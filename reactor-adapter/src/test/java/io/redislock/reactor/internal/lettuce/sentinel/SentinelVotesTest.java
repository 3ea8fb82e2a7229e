package io.redislock.reactor.internal.lettuce.sentinel;

import io.lettuce.core.RedisURI;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.reactor.support.SuspendableClock;
import io.redislock.reactor.support.VirtualTime;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.test.scheduler.VirtualTimeScheduler;

import static org.assertj.core.api.Assertions.assertThat;

class SentinelVotesTest {

    private final VirtualTimeScheduler clock = VirtualTime.install();
    private final SentinelVotes votes = new SentinelVotes(3, TimeSource.of(new SuspendableClock()));
    private final List<RedisURI> sentinels = Stream.of(1, 2, 3).map(port -> RedisURI.create("sentinel", port)).toList();

    @AfterEach
    void restoreTime() {
        VirtualTimeScheduler.reset();
    }

    @Test
    void theEpochCountsBeforeTheMajority() {
        vote(report("old", 1), report("old", 1), report("new", 2));

        assertThat(votes.winnersAmong(sentinels)).containsExactly(sentinels.get(2));
        assertThat(votes.overrules(report("old", 1), report("stray", 0))).isFalse();
        assertThat(votes.overrules(report("new", 2), report("old", 1))).isTrue();
    }

    @Test
    void onlyAMajorityOfAllSentinelsOverrulesWithoutAHigherEpoch() {
        vote(report("other", 1));
        assertThat(votes.overrules(report("other", 1), report("used", 1))).isFalse();

        vote(report("other", 1), report("other", 1));
        assertThat(votes.overrules(report("other", 1), report("used", 1))).isTrue();
        assertThat(votes.overrules(report("other", 1), report("used", 2))).isTrue();
    }

    @Test
    void oneAddressIsNoMajority() {
        SentinelVotes single = new SentinelVotes(1, TimeSource.SYSTEM);
        single.put(sentinels.get(0), report("stray", 0));

        assertThat(single.overrules(report("stray", 0), report("used", 0))).isFalse();
    }

    @Test
    void oneAddressOverrulesOnlyIfTheSentinelThatNamedThePrimaryChangesItsMind() {
        SentinelVotes single = new SentinelVotes(1, TimeSource.SYSTEM);
        single.put(sentinels.get(0), report("used", 1));
        single.onConnected(report("used", 1));

        single.putPolled(sentinels.get(0), report("other", 0), report("other", 0));
        assertThat(single.overrules(report("other", 0), report("used", 1))).isFalse();

        single.putPolled(sentinels.get(0), report("other", 0), report("used", 1));
        assertThat(single.overrules(report("other", 0), report("used", 1))).isTrue();
    }

    @Test
    void oneAddressReportsAFailoverEvenBelowTheRememberedEpoch() {
        SentinelVotes single = new SentinelVotes(1, TimeSource.SYSTEM);
        single.put(sentinels.get(0), report("used", 5));
        single.onConnected(report("used", 5));

        single.putPolled(sentinels.get(0), report("promoted", 1), report("another name for used", 0));

        assertThat(single.overrules(report("promoted", 1), report("used", 5))).isTrue();
    }

    @Test
    void sentinelsThatWereSetUpAnewFailOverFromTheirOwnEpoch() {
        votes.onConnected(report("old", 5));
        vote(report("old", 0), report("old", 0), report("old", 0));

        vote(report("new", 1));

        assertThat(votes.candidates(sentinels)).containsExactly(report("new", 1));
    }

    @Test
    void aLoneSentinelThatHidesItsEpochMayReportAFailover() {
        votes.onConnected(SentinelReport.ofAddress("old", 1));

        vote(SentinelReport.ofAddress("new", 1));

        assertThat(votes.candidates(sentinels)).containsExactly(SentinelReport.ofAddress("new", 1));
    }

    @Test
    void aLateConnectionDoesNotRestoreAReplacedPrimary() {
        vote(report("new", 1));
        votes.onConnected(report("old", 0));
        sentinels.forEach(votes::onQueryFailed);

        assertThat(votes.candidates(sentinels)).containsExactly(report("new", 1));
    }

    @Test
    void aLastingDisagreementIsLoggedOnceAMinute() {
        vote(report("stray", 0), report("real", 0));

        assertThat(warningsWithin(10)).isEmpty();
        assertThat(warningsWithin(60)).hasSize(1);
        assertThat(warningsWithin(1)).hasSize(1);
    }

    @Test
    void failoversDrawNoWarning() {
        vote(report("old", 1), report("new", 2));
        assertThat(warningsWithin(9)).isEmpty();

        vote(report("new", 2), report("new", 2));
        assertThat(warningsWithin(60)).isEmpty();

        vote(report("old", 3), report("new", 2));
        assertThat(warningsWithin(9)).isEmpty();
    }

    private List<String> warningsWithin(int seconds) {
        try (LoggedLines log = new LoggedLines()) {
            for (int second = 0; second < seconds; second++) {
                votes.warnOfLastingDisagreement();
                clock.advanceTimeBy(Duration.ofSeconds(1));
            }
            return log.with("name different primaries");
        }
    }

    private void vote(SentinelReport... reports) {
        for (int i = 0; i < reports.length; i++) {
            votes.put(sentinels.get(i), reports[i]);
        }
    }

    private static SentinelReport report(String host, long epoch) {
        return new SentinelReport(host, 6379, epoch, SentinelReport.Contact.UP, 1, 2);
    }
}
