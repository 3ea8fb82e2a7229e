package io.redislock.reactor.holding;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.EventLog;
import io.redislock.reactor.support.FaultyLockStore.Fault;
import io.redislock.reactor.support.FaultyLockStore;
import io.redislock.reactor.support.VirtualLocks;
import io.redislock.testsupport.Await;
import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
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
    void rejectedReplayIsNoOutageAndDoesNotDelayClosing() {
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

        store.failOver();
        virtual.pass(SECOND);

        assertThat(store.value("key:0")).isEmpty();
        assertThat(store.queries()).isEqualTo(10);
        assertThat(store.releases()).isEqualTo(1_002);
    }

    @Test
    void lastFifteenSecondsAreReadAtOnePaceHoweverOftenThatIsRequested() {
        for (int call = 0; call < 300; call++) {
            virtual.pass(Duration.ofMillis(100));
            release("key:" + call, OPTIONS);
        }
        store.failOver();
        store.failOver();
        int atOnce = store.queries();

        virtual.pass(Duration.ofMillis(50));
        assertThat(store.queries() - atOnce).isEqualTo(5 * 16);
        virtual.pass(MINUTE);
        assertThat(store.queries() - atOnce).isEqualTo(151 - 16);
    }

    @Test
    void lostReleaseIsFoundBehindManyKeysThatAreFree() {
        store.put("first", release("first", OPTIONS), MINUTE);
        releaseOthers(1_500);

        replayedWithin(SECOND);

        assertThat(store.value("first")).isEmpty();
    }

    /** The first successor lacks the lock. The second is a replica of the first primary, and has it. */
    @Test
    void releaseThatFoundNoKeyIsReplayedOnTheNextSuccessor() {
        RedisLock lock = virtual.locks.acquireOrFail("key", OPTIONS).block();
        String value = store.value("key").orElseThrow();
        store.put("key", "another", MINUTE);
        assertThat(lock.release().block()).isFalse();
        store.put("key", value, MINUTE);

        replayedWithin(SECOND);

        assertThat(store.value("key")).isEmpty();
    }

    @Test
    void idleProcessStopsReplayingFifteenSecondsAfterTheFirstCheck() {
        IntStream.range(0, 50).forEach(call -> release("key:" + call, OPTIONS.expiry(HOUR)));
        virtual.pass(MINUTE);

        assertThat(replayedWithin(SECOND.multipliedBy(14))).isEqualTo(50);
        assertThat(replayedWithin(SECOND.multipliedBy(2))).isEqualTo(50);
        assertThat(replayedWithin(SECOND)).isZero();
    }

    @Test
    void checkThatFailsDoesNotAgeTheRelease() {
        store.put("key", release("key", OPTIONS), MINUTE);
        store.quota(() -> false);
        replayedWithin(SECOND.multipliedBy(30));

        store.quota(() -> true);
        virtual.pass(SECOND);

        assertThat(store.value("key")).isEmpty();
    }

    @ParameterizedTest(name = "closed: {0}")
    @ValueSource(booleans = {false, true})
    void releaseIsNotKeptBeyondItsExpiryOrTheClose(boolean closed) {
        WeakReference<String> remembered = new WeakReference<>(release("key", OPTIONS));

        if (closed) {
            virtual.locks.close().block();
        } else {
            virtual.pass(MINUTE.plusSeconds(5));
        }

        Await.until("its owner value is collected", () -> {
            System.gc();
            return remembered.get() == null;
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"before the release", "after the release", "while the key is read"})
    void releaseIsNotReplayedOnceTheApplicationHasReadItsValue(String when) {
        RedisLock lock = virtual.locks.acquireOrFail("key", OPTIONS).block();
        String value = when.startsWith("before") ? lock.value() : store.value("key").orElseThrow();
        lock.release().block();
        store.put("key", value, HOUR); // by another instance
        if (when.startsWith("after")) {
            lock.value();
        }
        store.latency(Duration.ofMillis(10));

        replayedWithin(Duration.ofMillis(5));
        if (when.startsWith("while")) {
            lock.value();
        }
        virtual.pass(SECOND);

        assertThat(store.value("key")).contains(value);
    }

    /** 128 of these keys fill the 8 MB that the list may have while its oldest release is due. */
    @ParameterizedTest(name = "{0} newer releases")
    @CsvSource({"127, false", "128, true"})
    void dueReleaseIsPushedOutOnlyByEightMegabytes(int newer, boolean leftToExpire) {
        store.put("key", release("key", OPTIONS), MINUTE);
        store.quota(() -> false);
        store.failOver();
        store.quota(() -> true);
        IntStream.range(100, 100 + newer).forEach(call -> release("k".repeat(32_665) + call, OPTIONS));

        virtual.pass(SECOND.multipliedBy(10));

        assertThat(store.value("key").isPresent()).isEqualTo(leftToExpire);
    }

    @Test
    void dueReleaseIsNotDroppedForItsAge() {
        store.put("key", release("key", OPTIONS), MINUTE);
        store.quota(() -> false);
        store.failOver();
        for (int second = 0; second < 20; second++) {
            store.quota(() -> true);
            release("later", OPTIONS);
            store.quota(() -> false);
            virtual.pass(SECOND);
        }

        store.quota(() -> true);
        virtual.pass(SECOND);

        assertThat(store.value("key")).isEmpty();
    }

    /** The process goes on releasing on the old primary for 1.5 s after the replica's promotion. */
    @ParameterizedTest(name = "{0} calls a second, after a harmless reconnect: {1}")
    @CsvSource({"3000, false", "4000, false", "4000, true"})
    @Tag("slow")
    @Tag("versions")
    void lostReleasesAreFreedWithinFiveSecondsUnderLoad(int rate, boolean afterReconnect) {
        load("before:", rate, Duration.ofSeconds(5));
        if (afterReconnect) {
            store.failOver();
        }
        load("between:", rate, Duration.ofMillis(1_500));
        List<String> lost = IntStream.range(0, rate / 10).mapToObj(call -> "lost:" + call).toList();
        lost.forEach(key -> store.put(key, release(key, OPTIONS), MINUTE));
        load("unreplicated:", rate, Duration.ofMillis(1_500));

        store.failOver();
        load("after:", rate, Duration.ofSeconds(5));

        assertThat(lost.stream().filter(key -> store.value(key).isPresent()).count()).isZero();
    }

    /** The list has room for 64 of these keys, and for 128 while the oldest is due. */
    @Test
    void passesThatReplaceEachOtherShareOneBound() {
        for (int reconnect = 0; reconnect < 5; reconnect++) {
            String prefix = "k".repeat(32_664) + reconnect;
            IntStream.range(100, 164).forEach(call -> release(prefix + call, OPTIONS));
            store.failOver();
        }

        assertThat(replayedWithin(SECOND.multipliedBy(10))).isEqualTo(128);
    }

    @ParameterizedTest(name = "for {0} ms")
    @ValueSource(ints = {5, 4_500})
    void errorRepliesPauseTheReplayAndThenItIsAsFastAsBefore(int millis) {
        store.put("first", release("first", OPTIONS), MINUTE);
        releaseOthers(500);
        replayedWithin(Duration.ofMillis(25));
        store.quota(() -> false);
        virtual.pass(Duration.ofMillis(millis));
        store.quota(() -> true);
        int before = store.commands();

        virtual.pass(Duration.ofMillis(500));
        assertThat(store.commands()).isEqualTo(before);
        virtual.pass(SECOND);
        assertThat(store.value("first")).isEmpty();
    }

    @Test
    void keyThatCannotBeReadHoldsUpNoOthersAndIsTriedAgain() {
        store.put("first", release("first", OPTIONS), MINUTE);
        releaseOthers(500);
        store.put("last", release("last", OPTIONS), MINUTE);
        store.faults(Fault.REFUSED);

        replayedWithin(Duration.ofMillis(1_500));

        assertThat(store.value("first")).isEmpty();
        assertThat(store.value("last")).isEmpty();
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
        String value = store.value("key").orElseThrow();
        store.faults(Fault.RESENT);
        assertThat(lock.release().block()).isFalse();
        store.put("key", value, MINUTE);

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
    @Tag("slow")
    @Tag("versions")
    void memoryAndCommandsInFlightAreBounded(int keyLength, int remembered) {
        String prefix = "k".repeat(keyLength - 5);
        IntStream.range(0, remembered + 100).forEach(call -> release(prefix + (10_000 + call), OPTIONS));
        store.latency(Duration.ofMillis(20));

        assertThat(replayedWithin(Duration.ofMillis(19))).isEqualTo(16);
        virtual.pass(MINUTE);

        assertThat(store.queries()).isEqualTo(remembered);
    }

    /** Releases distinct keys at this rate per second. */
    private void load(String prefix, int rate, Duration time) {
        int call = 0;
        for (long millis = 0; millis < time.toMillis(); millis += 10) {
            for (int left = rate / 100; left > 0; left--) {
                release(prefix + "k".repeat(16) + call++, OPTIONS);
            }
            virtual.pass(Duration.ofMillis(10));
        }
    }

    private void releaseOthers(int count) {
        IntStream.range(0, count).forEach(call -> release("key:" + call, OPTIONS));
    }

    /** Acquires and releases a lock, and returns its value without asking the handle, which would end its replay. */
    private String release(String key, LockOptions options) {
        RedisLock lock = virtual.locks.acquireOrFail(key, options).block();
        String value = store.value(key).orElseThrow();
        assertThat(lock.release().block()).isTrue();
        return value;
    }

    private int replayedWithin(Duration time) {
        int before = store.commands();
        store.failOver();
        virtual.pass(time);
        return store.commands() - before;
    }
}
