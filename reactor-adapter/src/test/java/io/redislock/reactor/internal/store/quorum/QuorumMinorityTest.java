package io.redislock.reactor.internal.store.quorum;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.internal.lease.LeaseClock;
import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.OwnerTokens;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.internal.protocol.TakeReply;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.StoreLocks;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.support.FaultyLockStore;
import io.redislock.reactor.support.FaultyLockStore.Fault;
import io.redislock.reactor.support.VirtualLocks;
import io.redislock.reactor.support.VirtualTime;
import io.redislock.test.internal.ReactorClock;
import io.redislock.testsupport.Await;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.test.scheduler.VirtualTimeScheduler;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

/** Servers of a quorum disagree, answer late or not at all: what is answered, and that nothing is left behind. */
class QuorumMinorityTest {

    private static final Duration LONG = Duration.ofMinutes(10);
    /** So long that no test reaches it: the results must not depend on time. */
    private static final Duration PATIENT = Duration.ofMinutes(10);
    /** For what will get no answer. */
    private static final Duration IMPATIENT = Duration.ofMillis(200);
    private static final LockKey KEY = LockKey.of("", "key");

    private final List<FaultyLockStore> servers =
            Stream.generate(() -> new FaultyLockStore(LeaseClock.system())).limit(3).toList();
    private final FaultyLockStore first = servers.get(0);
    private final FaultyLockStore second = servers.get(1);
    private final FaultyLockStore third = servers.get(2);
    private final LockStore quorum = new QuorumLockStore(List.copyOf(servers), TimeSource.of(LeaseClock.system()));
    private final OwnerToken token = new OwnerTokens(new SecureRandom()).next();

    // ---- what is answered -----------------------------------------------------------------------------------------

    @Test
    void majorityAnswersWithoutWaitingForTheOthers() {
        third.faults(Fault.LATE);

        assertThat(acquire(PATIENT)).isEqualTo(AcquireReply.ACQUIRED);
        assertThat(query()).isEqualTo(token.value());
    }

    @Test
    void busyTellsWhenAMajorityCanBeFree() {
        first.put("key", "one", Duration.ofHours(3));
        second.put("key", "another", Duration.ofHours(2));
        third.put("key", "one", Duration.ofHours(1));

        assertThat(acquire(PATIENT).holderRemaining())
                .isBetween(Duration.ofHours(1), Duration.ofHours(2)); // of the two that are free first, the later
    }

    @Test
    void majorityThatIsAwayIsAFailureAndNeverBusy() {
        first.put("key", "another", LONG);
        second.faults(Fault.NO_REPLY);
        third.faults(Fault.REFUSED);

        StoreFailure failure = catchThrowableOfType(StoreFailure.class, () -> acquire(IMPATIENT));

        assertThat(failure.isTimeout()).isTrue();
        assertThat(failure.outcomeUnknown()).isTrue();
        assertThat(failure).hasMessageContaining("2 of 3");
    }

    /** Until then it keeps its place in the window, and no copy is sent. */
    @Test
    void commandThatTimedOutIsOverWhenAMajorityHasRunIt() {
        servers.forEach(server -> server.faults(Fault.LATE));
        var over = catchThrowableOfType(StoreFailure.class, () -> acquire(IMPATIENT)).over().toFuture();

        first.runLate();
        assertThat(over).isNotDone();

        second.runLate();
        assertThat(over).succeedsWithin(Await.PATIENCE);
    }

    @Test
    void splitTakeIsRepeatedWithoutTheSilentServer() {
        VirtualTimeScheduler time = VirtualTime.install();
        try {
            first.put("key", "another", LONG);
            third.faults(Fault.LATE, Fault.LATE, Fault.LATE);
            var reply = quorum.take(KEY, "value", LONG, PATIENT).map(Answer::reply).toFuture();
            first.delete("key");

            time.advanceTimeBy(PATIENT.dividedBy(2));

            assertThat(reply).isCompletedWithValue(TakeReply.TAKEN);
            assertThat(third.commands()).as("the first take, and a query").isEqualTo(2);
        } finally {
            VirtualTimeScheduler.reset();
        }
    }

    @Test
    void majorityKnownToBeAwayIsUnreachable() {
        first.unreachable(true);
        assertThat(quorum.unreachable(KEY, PATIENT)).isNull();
        assertThat(acquire(PATIENT)).isEqualTo(AcquireReply.ACQUIRED);
        assertThat(first.commands()).isZero();

        second.unreachable(true);
        assertThat(quorum.unreachable(KEY, PATIENT)).isNotNull();
        assertThat(catchThrowableOfType(StoreFailure.class, () -> acquire(PATIENT)).outcomeUnknown()).isTrue();
    }

    @Test
    void ownerIsLostOnlyWhenAMajoritySaysSo() {
        acquire(PATIENT);
        first.delete("key");
        first.faults(Fault.RESENT, Fault.REFUSED); // the prolongation, and what sets the key again
        second.faults(Fault.REFUSED);

        assertThat(catchThrowableOfType(StoreFailure.class, this::prolong)).isNotNull();
        assertThat(release()).isEqualTo(OwnedReply.DONE);

        acquire(PATIENT);
        first.delete("key");
        second.delete("key");
        assertThat(prolong()).isEqualTo(OwnedReply.ABSENT);
        assertThat(first.value("key")).as("set again").isEmpty();
        assertThat(release()).isEqualTo(OwnedReply.ABSENT);
    }

    @Test
    void queryNeedsAMajority() {
        first.put("key", "one", LONG);
        assertThat(query()).isNull();
        second.put("key", "one", LONG);
        assertThat(query()).isEqualTo("one");
        third.put("key", "another", LONG);
        second.faults(Fault.REFUSED);
        assertThat(catchThrowableOfType(StoreFailure.class, this::query)).isNotNull();
    }

    @Test
    void changeOnAnyServerIsReportedWhileAMajorityIsWatched() {
        List<String> changes = new ArrayList<>();
        AtomicInteger unwatched = new AtomicInteger();
        quorum.watch(new KeyWatcher() {

            @Override
            public void changed(String keyOnTheWire) {
                changes.add(keyOnTheWire);
            }

            @Override
            public void mayHaveChanged(Predicate<String> keysOnTheWire) {
                changes.add("any");
            }

            @Override
            public void unwatched(Predicate<String> keysOnTheWire) {
                unwatched.addAndGet(keysOnTheWire.test("key") ? 1 : 0);
            }
        });
        first.watching(true);
        assertThat(quorum.isWatched("key")).isFalse();
        second.watching(true);
        third.watching(true);
        assertThat(quorum.isWatched("key")).isTrue();
        acquire(PATIENT);
        changes.clear();

        third.delete("key");
        assertThat(changes).containsExactly("key");

        third.watching(false);
        assertThat(unwatched).hasValue(0);
        second.watching(false);
        assertThat(unwatched).hasValue(1);
        assertThat(quorum.isWatched("key")).isFalse();
    }

    // ---- what is left behind --------------------------------------------------------------------------------------

    @Test
    void releaseFollowsAnAcquisitionThatIsStillUnderWay() {
        third.faults(Fault.LATE);
        acquire(PATIENT);

        assertThat(release()).isEqualTo(OwnedReply.DONE);
        assertThat(third.releases()).isZero();
        third.runLate();

        released(third);
    }

    @Test
    void releaseFollowsAnAcquisitionThatHasTimedOut() {
        third.faults(Fault.LATE, Fault.NO_REPLY);
        first.put("key", "another", LONG);

        assertThat(acquire(IMPATIENT).acquired()).isFalse();
        released(second);
        assertThat(third.releases()).isZero();
        third.runLate();

        released(third);
        assertThat(first.value("key")).contains("another");
    }

    @Test
    void acquisitionWithoutAMajorityIsReleasedWhereItCameLate() {
        first.put("key", "another", LONG);
        second.put("key", "another", LONG);
        third.faults(Fault.LATE);

        assertThat(acquire(PATIENT).acquired()).isFalse();
        third.runLate();

        released(third);
        assertThat(first.releases() + second.releases()).as("releases where it was busy").isZero();
    }

    @Test
    void takingWithoutAMajorityIsReleasedWhereItWasCertainlyTaken() {
        first.put("key", "another", LONG);
        second.faults(Fault.LATE);
        third.faults(Fault.REPLY_LOST);

        assertThat(catchThrowableOfType(StoreFailure.class, () -> take(IMPATIENT))).isNotNull();
        second.runLate();

        released(second);
        assertThat(third.value("key")).as("perhaps another caller's").contains("value");
    }

    @Test
    void releaseIsRepeatedUntilAServerIsBack() {
        acquire(PATIENT);
        third.unreachable(true);

        assertThat(release()).isEqualTo(OwnedReply.DONE);
        assertThat(third.value("key")).isPresent();
        third.unreachable(false);

        released(third);
    }

    @Test
    @Tag("slow")
    void releasesThatAreRepeatedHaveALimit() {
        VirtualTimeScheduler time = VirtualTime.install(); // so that none is repeated before its time
        try {
            third.unreachable(true);
            for (int i = 0; i < QuorumMember.MOST_RELEASING; i++) {
                acquire(PATIENT);
                release();
            }
            third.unreachable(false);
            third.faults(Fault.REFUSED);
            assertThat(release()).isEqualTo(OwnedReply.ABSENT);
            assertThat(third.releases()).as("repeated at once").isZero();

            time.advanceTimeBy(Duration.ofMinutes(1));
            assertThat(third.releases()).isEqualTo(QuorumMember.MOST_RELEASING);
        } finally {
            VirtualTimeScheduler.reset();
        }
    }

    @Test
    void closingEndsTheReleasesThatAreRepeated() {
        VirtualTimeScheduler time = VirtualTime.install();
        try {
            acquire(PATIENT);
            third.unreachable(true);
            release();
            var closed = quorum.close().toFuture();
            time.advanceTimeBy(Duration.ofSeconds(1));
            assertThat(closed).isCompleted();
            long scheduled = time.getScheduledTaskCount();

            time.advanceTimeBy(Duration.ofMinutes(1));

            assertThat(time.getScheduledTaskCount()).isEqualTo(scheduled);
        } finally {
            VirtualTimeScheduler.reset();
        }
    }

    @Test
    void closingWaitsForTheReleaseOnASlowServer() {
        third.faults(Fault.LATE);
        acquire(PATIENT);
        release();

        var releasesAtTheClose = quorum.close().then(Mono.fromSupplier(third::releases)).toFuture();
        third.runLate();

        assertThat(releasesAtTheClose).succeedsWithin(PATIENT).isEqualTo(1);
    }

    @Test
    void writersMarkIsNotSetAfterTheWriterHasLeft() {
        try (VirtualLocks virtual = new VirtualLocks()) {
            first.put("key", "the writer", LONG);
            second.put("key", "the writer", LONG);
            var mark = quorum.take(KEY.with(SharingMode.READERS), SharingMode.WAITING_WRITER_OWNER, LONG, PATIENT)
                    .toFuture();
            first.delete("key");
            second.delete("key");

            virtual.pass(Duration.ofSeconds(1));

            assertThat(mark).isCompleted();
            assertThat(servers).allMatch(server -> server.value("key").isEmpty());
        }
    }

    @Test
    void rivalsOnAMinorityDoNotDelayTheNewsOfALoss() {
        try (VirtualLocks virtual = new VirtualLocks()) {
            ReactiveRedisLocks locks = StoreLocks.on(quorum, new ReactorClock(), LockOptions.defaults().expiry(LONG));
            servers.forEach(server -> server.watching(true));
            RedisLock lock = locks.acquire("key").block();
            for (int change = 0; change < 700; change++) {
                third.push("key");
                virtual.pass(Duration.ofMillis(10));
            }

            servers.forEach(server -> server.delete("key"));
            virtual.pass(Duration.ofSeconds(1));

            assertThat(lock.loss()).contains(LockLoss.DELETED);
        }
    }

    @Test
    void prolongationSetsTheKeyAgainWhereItIsMissing() {
        acquire(PATIENT);
        third.delete("key");
        first.faults(Fault.REFUSED);

        assertThat(prolong()).isEqualTo(OwnedReply.DONE);

        assertThat(third.value("key")).contains(token.value());
        assertThat(release()).isEqualTo(OwnedReply.DONE);
        assertThat(servers).allMatch(server -> server.value("key").isEmpty());
    }

    @Test
    void releaseFollowsAKeyThatIsBeingSetAgain() {
        acquire(PATIENT);
        third.delete("key");
        third.faults(Fault.RESENT, Fault.LATE); // the prolongation, and what sets the key again
        assertThat(reply(quorum.prolong(KEY, token.value(), LONG, null, IMPATIENT))).isEqualTo(OwnedReply.DONE);

        assertThat(release()).isEqualTo(OwnedReply.DONE);
        third.runLate();

        released(third);
    }

    @Test
    void renewedMajorityDoesNotWaitForTheKeyToBeSetAgainButTheReleaseDoes() {
        acquire(PATIENT);
        third.delete("key");
        third.faults(Fault.RESENT, Fault.LATE); // the prolongation, and what sets the key again

        assertThat(quorum.prolong(KEY, token.value(), LONG, null, PATIENT).map(Answer::reply).toFuture())
                .isCompletedWithValue(OwnedReply.DONE);

        assertThat(release()).isEqualTo(OwnedReply.DONE);
        assertThat(third.releases()).isZero();
        third.runLate();
        released(third);
    }

    @Test
    void prolongationWaitsOnlyForTheKeysThatItsMajorityNeeds() {
        List<FaultyLockStore> five = Stream.generate(() -> new FaultyLockStore(LeaseClock.system())).limit(5).toList();
        five.subList(0, 2).forEach(server -> server.put("key", "value", LONG));
        five.get(2).faults(Fault.REFUSED);
        five.subList(3, 5).forEach(server -> server.faults(Fault.RESENT, Fault.LATE));
        var reply = new QuorumLockStore(List.copyOf(five), TimeSource.of(LeaseClock.system()))
                .prolong(KEY, "value", LONG, null, PATIENT).map(Answer::reply).toFuture();
        assertThat(reply).isNotDone();

        five.get(4).runLate();

        assertThat(reply).isCompletedWithValue(OwnedReply.DONE);
    }

    private void released(FaultyLockStore server) {
        Await.until("the key is released", () -> server.releases() > 0 && server.value("key").isEmpty());
    }

    private AcquireReply acquire(Duration timeout) {
        return reply(quorum.acquire(KEY, token, LONG, null, timeout));
    }

    private TakeReply take(Duration timeout) {
        return reply(quorum.take(KEY, "value", LONG, timeout));
    }

    private OwnedReply release() {
        return reply(quorum.release(KEY, token.value(), PATIENT));
    }

    private OwnedReply prolong() {
        return reply(quorum.prolong(KEY, token.value(), LONG, null, PATIENT));
    }

    private String query() {
        return reply(quorum.query(KEY, PATIENT)).orElse(null);
    }

    private static <T> T reply(Mono<Answer<T>> answer) {
        return answer.block(Await.PATIENCE).reply();
    }
}
