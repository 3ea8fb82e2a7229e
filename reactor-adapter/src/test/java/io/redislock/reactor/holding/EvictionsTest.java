package io.redislock.reactor.holding;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.internal.work.ExpectedLockDeletionMarker;
import io.redislock.reactor.support.FaultyLockStore;
import io.redislock.reactor.support.FaultyLockStore.Fault;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

@Tag("slow")
@Tag("versions")
class EvictionsTest {

    private static final int MAX_IN_FLIGHT = 32;
    private static final int MAX_WAITING = 50_000;
    private static final String OWNER = "0123456789abcdef".repeat(2);
    private static final Duration SECOND = Duration.ofSeconds(1);
    private static final Duration HOUR = Duration.ofHours(1);

    private final VirtualLocks virtual = new VirtualLocks();
    private final FaultyLockStore store = virtual.store;
    private final ReactiveRedisLocks locks = virtual.locks;
    private final List<RedisLock> held = new ArrayList<>();

    @AfterEach
    void realTime() {
        virtual.close();
    }

    @Test
    void equalValueOfTheApplicationEvictsNothing() {
        store.put("key", OWNER, HOUR);

        assertThat(locks.release("key", new String(ExpectedLockDeletionMarker.ANY_OWNER)).block()).isFalse();
        assertThat(locks.release("key", ExpectedLockDeletionMarker.ANY_OWNER.intern()).block()).isFalse();

        assertThat(store.value("key")).hasValue(OWNER);
    }

    @Test
    void localWaiterIsWoken() {
        store.watching(true);
        store.put("key", OWNER, HOUR);
        CompletableFuture<RedisLock> waiter = locks.acquire("key", LockOptions.defaults().retry(1, HOUR)).toFuture();
        virtual.pass(SECOND);
        store.faults(Fault.RESENT); // so the reply is "absent"

        evict("key");

        virtual.pass(SECOND);
        assertThat(waiter).isCompletedWithValueMatching(RedisLock::isAcquired);
    }

    @Test
    void closingWaitsForTheDeletions() {
        store.latency(Duration.ofMillis(100));
        for (int key = 0; key < 200; key++) {
            store.put("key:" + key, OWNER, HOUR);
            evict("key:" + key);
        }

        CompletableFuture<Void> closed = locks.close().toFuture();
        virtual.pass(SECOND);

        assertThat(closed).isCompleted();
        assertThat(store.value("key:199")).isEmpty();
    }

    @Test
    void localHolderIsNotified() {
        RedisLock lock = locks.acquireOrFail("key").block();

        evict("key");

        virtual.pass(SECOND);
        assertThat(lock.loss()).hasValue(LockLoss.DELETED);
    }

    @ParameterizedTest
    @EnumSource(names = {"REPLY_LOST", "NO_REPLY", "REFUSED", "RESENT"})
    void evictionIsNeitherRepeatedNorReplayed(Fault fault) {
        store.faults(fault);
        evict("key");
        store.put("key", OWNER, HOUR);

        store.failOver();
        virtual.pass(Duration.ofMinutes(5));

        assertThat(store.commands()).isEqualTo(1);
        assertThat(store.value("key")).hasValue(OWNER);
    }

    @Test
    void fewAreInFlightAndEachWaitingKeyIsSentOnce() {
        store.latency(Duration.ofSeconds(5)); // beyond the command timeout
        store.put("last", OWNER, HOUR);

        evictMany(MAX_IN_FLIGHT);
        evict("last");
        evict("last");

        virtual.pass(Duration.ofSeconds(4));
        assertThat(store.commands()).isEqualTo(MAX_IN_FLIGHT);
        virtual.pass(Duration.ofMinutes(1));
        assertThat(store.commands()).isEqualTo(MAX_IN_FLIGHT + 1);
        assertThat(store.value("last")).isEmpty();
        assertThat(locks.lastOutage()).isEmpty();
    }

    @ParameterizedTest(name = "{0} entries, {1} ms")
    @CsvSource({"250, 2", "10000, 20"})
    void deletionThatStillWaitsGoesAheadOfAnAcquisitionOfItsKey(int entries, int roundTripMillis) {
        store.latency(Duration.ofMillis(roundTripMillis));
        evictMany(entries);

        for (int number = entries - 1; number >= 0; number--) {
            locks.acquireOrFail("key:" + number, LockOptions.defaults().expiry(HOUR)).subscribe(held::add);
        }
        virtual.pass(Duration.ofSeconds(20));

        assertThat(IntStream.range(0, entries).filter(number -> store.value("key:" + number).isPresent()).count())
                .isEqualTo(entries);
        assertThat(store.commands() - store.acquisitions()).as("deletions").isEqualTo(entries);
        held.forEach(lock -> lock.release().subscribe());
    }

    @Test
    void evictionsPastTheBoundAreSkippedWithOneWarning() {
        store.latency(SECOND);
        try (LoggedLines log = new LoggedLines()) {
            evictMany(MAX_IN_FLIGHT + MAX_WAITING + 100);

            assertThat(log.with("evicted faster")).singleElement().asString()
                    .contains("\"key:" + (MAX_IN_FLIGHT + MAX_WAITING) + '"');
        }
        store.latency(Duration.ZERO); // replies on the sender's stack
        virtual.pass(SECOND);
        assertThat(store.commands()).isEqualTo(MAX_IN_FLIGHT + MAX_WAITING);

        store.put("later", OWNER, HOUR);
        evict("later");
        assertThat(store.value("later")).isEmpty();
    }

    @Test
    void failuresGiveUpTheirPlaces() {
        store.quota(() -> false);
        evictMany(10 * MAX_IN_FLIGHT);
        store.quota(() -> true);
        store.put("later", OWNER, HOUR);

        evict("later");

        assertThat(store.value("later")).isEmpty();
    }

    private void evictMany(int count) {
        IntStream.range(0, count).forEach(number -> evict("key:" + number));
    }

    private void evict(String key) {
        locks.release(key, ExpectedLockDeletionMarker.ANY_OWNER).block();
    }
}
