package io.redislock.reactor.holding;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.FaultyLockStore;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;

/** A service refuses commands with an error of its own; in virtual time on a store in memory. */
@Tag("slow")
@Tag("versions")
class RateLimitedReleasesTest {

    private final VirtualLocks virtual = new VirtualLocks();
    private final FaultyLockStore store = virtual.store;
    private final List<String> keys = new ArrayList<>();
    private int failures;
    private long period;
    private int used;

    @AfterEach
    void realTime() {
        virtual.close();
    }

    @ParameterizedTest
    @ValueSource(ints = {100, 1_000})
    void steadyCallsSucceedSoonAfterABurstAndItsLocksAreReleased(int periodMillis) {
        allowTwoHundredASecond(periodMillis);
        calls(800, Duration.ZERO);
        calls(120, Duration.ofMillis(25));
        assertThat(failures).isGreaterThanOrEqualTo(600);
        assertNoKeyIsLeft();
        failures = 0;

        calls(1_200, Duration.ofMillis(25));

        assertThat(failures).isZero();
    }

    @ParameterizedTest
    @ValueSource(ints = {100, 1_000})
    void replayYieldsToCallsThatUseMostOfTheLimit(int periodMillis) {
        allowTwoHundredASecond(periodMillis);
        calls(1_250, Duration.ofMillis(12));
        store.failOver();
        calls(500, Duration.ofMillis(12)); // the first refusals show the limit, and leave clean-ups
        assertThat(failures).as("less than two seconds' worth").isLessThan(2_000 / 12);
        failures = 0;

        calls(1_000, Duration.ofMillis(12));

        assertThat(failures).isZero();
    }

    /** The replay uses up what is left of one period of the limit. */
    @ParameterizedTest
    @CsvSource({"100, 12", "100, 25", "1000, 25", "1000, 50"})
    void reconnectsNearTheLimitFailCallsForAboutASecond(int periodMillis, int gapMillis) {
        allowTwoHundredASecond(periodMillis);
        Duration gap = Duration.ofMillis(gapMillis);
        calls(15_000 / gapMillis, gap);
        store.failOver();
        calls(1_200 / gapMillis, gap);
        failures = 0;

        for (int reconnect = 0; reconnect < 4; reconnect++) {
            calls(3_000 / gapMillis, gap);
            store.failOver();
        }

        assertThat(failures).isZero();
    }

    @Test
    void replayOfAnIdleProcessStopsRunningIntoTheLimit() {
        calls(5_000, Duration.ZERO);
        allowTwoHundredASecond(1_000);
        store.failOver();
        virtual.pass(Duration.ofMillis(1_500));
        int before = store.commands();

        virtual.pass(Duration.ofSeconds(10));

        assertThat(store.commands() - before).isEqualTo(10);
    }

    @Test
    void closingUsesTheWholeLimit() {
        allowTwoHundredASecond(100);
        calls(600, Duration.ZERO);
        calls(80, Duration.ofMillis(25));

        int before = store.releases();
        virtual.locks.close().subscribe();
        virtual.pass(Duration.ofSeconds(2));

        assertThat(store.releases() - before).isGreaterThanOrEqualTo(360);
        virtual.pass(Duration.ofSeconds(3));
    }

    @Test
    void cleanUpsThatClosingGivesUpAreCountedInOneWarning() {
        try (LoggedLines log = new LoggedLines()) {
            store.quota(() -> false);
            calls(40, Duration.ZERO);

            virtual.locks.close().subscribe();
            virtual.pass(Duration.ofMinutes(1));

            assertThat(log.with("could not be released")).singleElement().asString().contains("40 in all");
        }
    }

    @Test
    void closingDoesNotWaitForThePacingOfReleasesThatWereAnsweredBefore() {
        allowTwoHundredASecond(100);
        calls(400, Duration.ZERO);
        calls(480, Duration.ofMillis(25));

        assertThat(virtual.locks.close().toFuture()).isCompleted();
        assertNoKeyIsLeft();
    }

    @Test
    void holderGoesAheadOfEarlierCleanUps() {
        RedisLock held = virtual.locks.acquireOrFail("held").block();
        store.quota(() -> false);
        calls(100, Duration.ZERO);
        held.release().subscribe();
        virtual.pass(Duration.ofMillis(150));

        store.quota(() -> ++used == 1);
        virtual.pass(Duration.ofMillis(100));

        assertThat(store.value("held")).isEmpty();
    }

    @Test
    void cleanUpsAreSlowDuringAnOutageAndPromptAfterIt() {
        store.quota(() -> false);
        calls(500, Duration.ZERO);
        virtual.pass(Duration.ofSeconds(4));
        assertThat(store.commands()).isLessThanOrEqualTo(2 * 500 + 21);

        store.quota(() -> true);
        virtual.pass(Duration.ofMillis(400));

        assertThat(store.releases()).isEqualTo(500);
    }

    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3, 4, 5})
    void releasesKeepUpWithRandomErrorsAndThenNothingIsSent(long seed) {
        Random random = new Random(seed);
        store.latency(Duration.ofMillis(1));
        store.quota(() -> random.nextInt(20) >= seed);
        calls(1_000, Duration.ofMillis(2));
        store.quota(() -> true);

        virtual.pass(Duration.ofMillis(1_500));
        assertNoKeyIsLeft();
        virtual.pass(Duration.ofSeconds(30));
        long tasks = virtual.time.getScheduledTaskCount();
        virtual.pass(Duration.ofMinutes(1));

        assertThat(virtual.time.getScheduledTaskCount()).isEqualTo(tasks);
    }

    @Test
    void warningsAreSummedUpAfterAWhileAndAtTheClose() {
        List<RedisLock> held = IntStream.range(0, 60).mapToObj(i -> virtual.locks.acquireOrFail("held:" + i).block())
                .toList();
        try (LoggedLines log = new LoggedLines()) {
            store.quota(() -> false);
            held.forEach(lock -> lock.release().subscribe());
            calls(40, Duration.ZERO);
            virtual.pass(Duration.ofSeconds(32));
            assertThat(log.with("not confirmed")).hasSize(2).last().asString().contains("59 more locks");

            virtual.locks.close().subscribe();

            assertThat(log.with("could not be released")).hasSize(2).last().asString().contains("39 more locks");
        }
    }

    @Test
    void summaryOfOneLockIsInTheSingular() {
        List<RedisLock> held = IntStream.range(0, 2).mapToObj(i -> virtual.locks.acquireOrFail("held:" + i).block())
                .toList();
        try (LoggedLines log = new LoggedLines()) {
            store.quota(() -> false);
            held.forEach(lock -> lock.release().subscribe());
            virtual.pass(Duration.ofSeconds(32));

            assertThat(log.with("not confirmed")).hasSize(2).allMatch(line -> line.contains("The release of the lock"));
        }
    }

    private void allowTwoHundredASecond(int periodMillis) {
        store.latency(Duration.ofMillis(1));
        store.quota(() -> {
            long present = virtual.time.now(TimeUnit.MILLISECONDS) / periodMillis;
            used = present == period ? used + 1 : 1;
            period = present;
            return used <= 200 * periodMillis / 1_000;
        });
    }

    private void calls(int count, Duration gap) {
        for (int call = 0; call < count; call++) {
            String key = "key:" + keys.size();
            keys.add(key);
            virtual.locks.withLock(key, lock -> Mono.empty()).subscribe(null, failure -> failures++);
            virtual.pass(gap);
        }
    }

    private void assertNoKeyIsLeft() {
        assertThat(keys).noneMatch(key -> store.value(key).isPresent());
    }
}
