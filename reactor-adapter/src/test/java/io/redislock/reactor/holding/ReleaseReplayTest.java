package io.redislock.reactor.holding;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.EventLog;
import io.redislock.reactor.support.FaultyLockStore.Fault;
import io.redislock.reactor.support.FaultyLockStore;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;

/** Which releases are sent again after a failover, and how fast; in virtual time on a store in memory. */
class ReleaseReplayTest {

    private static final Duration SECOND = Duration.ofSeconds(1);
    private static final Duration MINUTE = Duration.ofMinutes(1);
    private static final Duration HOUR = Duration.ofHours(1);
    private static final LockOptions OPTIONS = LockOptions.defaults().expiry(MINUTE);

    private final EventLog events = new EventLog();
    private final VirtualLocks virtual = new VirtualLocks(events);
    private final FaultyLockStore store = virtual.store;

    @AfterEach
    void realTime() {
        virtual.close();
    }

    @Test
    void replayWakesALocalWaiter() {
        store.watching(true);
        store.put("key", release("key", OPTIONS), MINUTE);
        var next = virtual.locks.acquireOrFail("key", OPTIONS.retry(1, MINUTE).maxRetryDelay(MINUTE)).toFuture();
        assertThat(next).isNotDone();

        store.failOver();
        virtual.pass(Duration.ofMillis(10));

        assertThat(next).isCompleted();
    }

    @Test
    void replayLeavesTheNextHolderAloneAndReportsNothing() {
        release("key", OPTIONS);
        store.put("key", "another", MINUTE);

        assertThat(replayedWithin(SECOND)).isOne();

        assertThat(store.value("key")).contains("another");
        assertThat(events.names()).containsExactly("acquired", "released");
    }

    @Test
    void refusedReplayIsNoOutageAndDoesNotDelayClosing() {
        release("key", OPTIONS);
        store.quota(() -> false);

        assertThat(replayedWithin(SECOND.multipliedBy(3))).isBetween(2, 4);

        assertThat(virtual.locks.lastOutage()).isEmpty();
        assertThat(virtual.locks.close().toFuture()).isCompleted();
    }

    @Test
    void releaseOutlastsALongOutageAndTheFirstAnswersAfterIt() {
        store.put("key", release("key", OPTIONS), MINUTE);
        virtual.pass(SECOND.multipliedBy(40));
        release("buffered", OPTIONS);

        replayedWithin(SECOND);

        assertThat(store.value("key")).isEmpty();
    }

    @Test
    void releaseIsReplayedOnceAfterEachFailoverUntilItsKeyHasExpired() {
        String value = release("key", OPTIONS);
        assertThat(replayedWithin(SECOND)).as("to the old primary").isOne();
        for (int failover = 0; failover < 3; failover++) {
            store.put("key", value, MINUTE);
            assertThat(replayedWithin(SECOND)).as("a read and a release").isEqualTo(2);
            assertThat(store.value("key")).isEmpty();
        }
        virtual.pass(MINUTE);

        assertThat(replayedWithin(SECOND)).isZero();
    }

    @ParameterizedTest
    @ValueSource(strings = {"holdAtLeast", "holdAfter", "revoked"})
    void keyThatWasLeftToExpireKeepsItsEnd(String why) {
        Duration kept = SECOND.multipliedBy(10);
        virtual.locks.withLock("key", switch (why) {
            case "holdAtLeast" -> OPTIONS.holdAtLeast(kept);
            case "holdAfter" -> OPTIONS.holdAfter(kept);
            default -> OPTIONS.expiry(kept);
        }, lock -> why.equals("revoked") ? Mono.never() : Mono.empty()).onErrorComplete().subscribe();
        virtual.locks.revoke("key").subscribe();
        virtual.pass(SECOND.multipliedBy(4));
        store.put("key", store.value("key").orElseThrow(), MINUTE);

        replayedWithin(Duration.ofMillis(5_800));
        assertThat(store.value("key")).isPresent();
        virtual.pass(Duration.ofMillis(200));

        assertThat(store.value("key")).isEmpty();
    }

    @Test
    void releasesOfTheCallersOwnValuesAreNotReplayed() {
        virtual.locks.take("released", "ours", MINUTE).then(virtual.locks.release("released", "ours")).block();
        store.latency(Duration.ofMillis(10));
        virtual.locks.take("cancelled", "ours", MINUTE).subscribe().dispose();
        virtual.pass(SECOND);
        assertThat(store.releases()).isEqualTo(2);

        assertThat(replayedWithin(SECOND)).isZero();
    }

    @Test
    void generatedValueThatACallerUsesAgainIsNotReplayed() {
        assertThat(virtual.locks.take("taken", release("taken", OPTIONS), HOUR).block()).isTrue();
        assertThat(virtual.locks.extend("kept", release("kept", OPTIONS.holdAfter(SECOND)), HOUR).block()).isTrue();

        assertThat(replayedWithin(SECOND)).isZero();
    }

    @Test
    void reconnectCostsOneReadForEachKeyAndFindsAnEarlyLostRelease() {
        String lost = release("key:0", OPTIONS);
        IntStream.range(0, 1_000).forEach(call -> release("key:" + call % 10, OPTIONS));
        store.put("key:0", lost, MINUTE);

        store.reconnect();
        virtual.pass(SECOND);

        assertThat(store.value("key:0")).isEmpty();
        assertThat(store.queries()).isEqualTo(10);
        assertThat(store.releases()).isEqualTo(1_002);
    }

    @Test
    void lastFifteenSecondsAreReadSlowlyHoweverOftenThatIsAskedFor() {
        for (int call = 0; call < 300; call++) {
            virtual.pass(Duration.ofMillis(100));
            release("key:" + call, OPTIONS);
        }
        store.reconnect();
        store.reconnect();
        int atOnce = store.queries();

        virtual.pass(SECOND);
        assertThat(store.queries() - atOnce).isEqualTo(10);
        virtual.pass(MINUTE);
        assertThat(store.queries() - atOnce).isEqualTo(150);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void knownFailoverOrALostReleaseSpeedsUpTheReplay(boolean known) {
        store.put("first", release("first", OPTIONS), MINUTE);
        IntStream.range(0, 100).forEach(call -> release("key:" + call, OPTIONS));
        if (known) {
            store.failOver();
        } else {
            store.put("last", release("last", OPTIONS), MINUTE);
        }

        store.reconnect();
        virtual.pass(SECOND);

        assertThat(store.value("first")).isEmpty();
    }

    @Test
    void valueThatIsReusedAfterItsReleaseHasAgedOutIsSparedByARunningReplay() {
        String value = release("key", OPTIONS);
        ageOutDuringAReplay(200, OPTIONS);

        assertThat(virtual.locks.take("key", value, HOUR).block()).isTrue();
        virtual.pass(MINUTE);

        assertThat(store.value("key")).contains(value);
    }

    @ParameterizedTest(name = "value reused: {0}")
    @ValueSource(booleans = {false, true})
    void secondReplayTakesOverTheReleasesThatHaveAgedOutSinceTheFirst(boolean reused) {
        String value = release("key", OPTIONS);
        store.put("key", value, MINUTE);
        ageOutDuringAReplay(200, OPTIONS);

        store.reconnect();
        if (reused) {
            virtual.locks.extend("key", value, HOUR).block();
        }
        virtual.pass(SECOND.multipliedBy(5));

        assertThat(store.value("key").isPresent()).isEqualTo(reused);
    }

    @Test
    void replayThatOutlastsAllListedReleasesStillSparesAReusedValue() {
        String value = release("key", OPTIONS);
        ageOutDuringAReplay(400, OPTIONS.expiry(SECOND));
        virtual.pass(SECOND.multipliedBy(16));
        store.reconnect();

        assertThat(virtual.locks.take("key", value, HOUR).block()).isTrue();
        virtual.pass(MINUTE);

        assertThat(store.value("key")).contains(value);
    }

    /** The list has room for 64 of these keys. */
    @ParameterizedTest(name = "known failovers: {0}")
    @CsvSource({"true, 128", "false, 64"})
    void releasesThatReplaysTakeOverFromEachOtherAreBounded(boolean known, int kept) {
        for (int reconnect = 0; reconnect < 5; reconnect++) {
            String prefix = "k".repeat(32_664) + reconnect;
            IntStream.range(100, 164).forEach(call -> release(prefix + call, OPTIONS));
            if (known) {
                store.failOver();
            } else {
                store.reconnect();
            }
        }

        assertThat(replayedWithin(SECOND.multipliedBy(10))).isEqualTo(kept);
    }

    @Test
    void lostReleaseIsRepeatedUntilItIsServed() {
        store.put("key", release("key", OPTIONS), MINUTE);
        store.latency(Duration.ofMillis(1));
        store.failOver();
        store.faults(Fault.REFUSED);

        virtual.pass(SECOND.dividedBy(2));
        assertThat(store.value("key")).isPresent();
        virtual.pass(SECOND);
        assertThat(store.value("key")).isEmpty();
    }

    @Test
    void releaseThatMayHaveRunTwiceIsReplayed() {
        RedisLock lock = virtual.locks.acquireOrFail("key", OPTIONS).block();
        store.faults(Fault.RESENT);
        assertThat(lock.release().block()).isFalse();
        store.put("key", lock.value(), MINUTE);

        replayedWithin(SECOND);

        assertThat(store.value("key")).isEmpty();
    }

    @Test
    void valueThatIsReusedOnAnotherKeyIsStillReplayedOnItsOwn() {
        String value = release("key", OPTIONS);
        store.put("key", value, MINUTE);
        virtual.locks.take("other", value, HOUR).block();

        replayedWithin(SECOND);

        assertThat(store.value("key")).isEmpty();
        assertThat(store.value("other")).contains(value);
    }

    @ParameterizedTest
    @CsvSource({"28, 16384", "32668, 64"})
    void memoryAndCommandsInFlightAreBounded(int keyLength, int remembered) {
        String prefix = "k".repeat(keyLength - 5);
        IntStream.range(0, remembered + 100).forEach(call -> release(prefix + (10_000 + call), OPTIONS));
        store.latency(Duration.ofMillis(20));

        assertThat(replayedWithin(Duration.ofMillis(19))).isEqualTo(16);
        virtual.pass(MINUTE);

        assertThat(store.queries()).isEqualTo(remembered);
    }

    /** Starts a replay that has this many keys to check first. Other releases then push all of them off the list. */
    private void ageOutDuringAReplay(int keysAhead, LockOptions ofTheOthers) {
        IntStream.range(0, keysAhead).forEach(call -> release("key:" + call, OPTIONS));
        store.reconnect();
        for (int second = 0; second < 17; second++) {
            virtual.pass(SECOND);
            release("other", ofTheOthers);
        }
    }

    /** Acquires and releases a lock, and returns its value. */
    private String release(String key, LockOptions options) {
        RedisLock lock = virtual.locks.acquireOrFail(key, options).block();
        assertThat(lock.release().block()).isTrue();
        return lock.value();
    }

    private int replayedWithin(Duration time) {
        int before = store.commands();
        store.failOver();
        virtual.pass(time);
        return store.commands() - before;
    }
}
