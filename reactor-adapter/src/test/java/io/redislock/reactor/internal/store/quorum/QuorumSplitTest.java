package io.redislock.reactor.internal.store.quorum;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockInfo;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerTokens;
import io.redislock.internal.protocol.SharingMode;
import io.redislock.internal.protocol.TakeReply;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.support.FaultyLockStore;
import io.redislock.reactor.support.FaultyLockStore.Fault;
import io.redislock.reactor.support.VirtualTime;
import io.redislock.test.internal.ReactorClock;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;
import reactor.test.scheduler.VirtualTimeScheduler;

/** Votes that leave no majority, and servers that lag, in virtual time. */
class QuorumSplitTest {

    private static final Duration LONG = Duration.ofMinutes(10);
    private static final Duration TIMEOUT = Duration.ofSeconds(2);
    private static final LockKey KEY = LockKey.of("", "key");

    private final VirtualTimeScheduler time = VirtualTime.install();
    private final TimeSource clock = TimeSource.of(new ReactorClock());
    private final FaultyLockStore first = new FaultyLockStore(clock);
    private final FaultyLockStore second = new FaultyLockStore(clock);
    private final FaultyLockStore third = new FaultyLockStore(clock);
    private final LockStore quorum = new QuorumLockStore(List.of(first, second, third), clock);

    @AfterEach
    void realTime() {
        VirtualTimeScheduler.reset();
    }

    @Test
    void extensionWaitsForTheDecidingServer() {
        first.put("key", "ours", LONG);
        third.put("key", "ours", LONG);
        third.latency(TIMEOUT.minusMillis(1));

        assertThat(reply(quorum.extend(KEY, "ours", LONG, TIMEOUT))).isCompletedWithValue(OwnedReply.DONE);
    }

    @Test
    void extensionWithoutTheDecidingServerIsNeitherDoneNorALoss() {
        first.put("key", "ours", LONG);
        third.faults(Fault.NO_REPLY);

        assertThat(failure(quorum.extend(KEY, "ours", LONG, TIMEOUT)).outcomeUnknown()).isTrue();
    }

    @Test
    void releaseWithoutTheDecidingServerIsDoneAndReachesItLater() {
        first.put("key", "ours", LONG);
        third.put("key", "ours", LONG);
        third.faults(Fault.REFUSED, Fault.REFUSED);

        assertThat(reply(quorum.release(KEY, "ours", TIMEOUT))).isCompletedWithValue(OwnedReply.DONE);
        assertThat(third.value("key")).isEmpty();
    }

    @Test
    void renewalDoesNotCountAServerThatARivalTakesBeforeTheKeyIsSetAgain() {
        first.put("key", "ours", LONG);
        second.latency(Duration.ofMillis(10));
        third.faults(Fault.REFUSED);
        Mono.delay(Duration.ofMillis(5)).subscribe(tick -> second.put("key", "rival", LONG));

        assertThat(failure(quorum.prolong(KEY, "ours", LONG, null, TIMEOUT))).hasMessageContaining("no majority");
        assertThat(second.value("key")).contains("rival");
    }

    @Test
    void renewalDoesNotCountASlowServerWhenTheOthersDisagree() {
        first.put("key", "ours", LONG);
        second.put("key", "rival", LONG);
        third.faults(Fault.LATE);

        assertThat(failure(quorum.prolong(KEY, "ours", LONG, null, TIMEOUT))).hasMessageContaining("servers disagree");
    }

    /** The repeated release could delete what a second attempt has set. */
    @Test
    void splitTakeIsNotRepeatedWhileItsReleaseIsUncertain() {
        second.put("key", "rival", LONG);
        third.faults(Fault.REFUSED);
        first.latency(Duration.ofMillis(1));
        CompletableFuture<TakeReply> taken = quorum.take(KEY, "ours", LONG, TIMEOUT).map(Answer::reply).toFuture();
        second.delete("key");
        first.faults(Fault.RESENT);

        time.advanceTimeBy(TIMEOUT);

        assertThat(taken).isCompletedWithValue(TakeReply.BUSY);
        assertThat(List.of(first, second, third)).allMatch(server -> server.value("key").isEmpty());
    }

    @Test
    void splitTakeIsRepeatedOnceTheRivalHasLeft() {
        assertThat(splitTake(KEY, "ours", Duration.ofMillis(1))).isCompletedWithValue(TakeReply.TAKEN);
    }

    @Test
    void splitTakeIsNotRepeatedIfACopyOfItMayStillRun() {
        second.faults(Fault.RESENT);

        assertThat(splitTake(KEY, "ours", Duration.ofMillis(1))).isCompletedWithValue(TakeReply.BUSY);
        assertThat(first.value("key")).isEmpty();
    }

    @Test
    void splitTakeIsNotRepeatedAfterHalfOfItsTimeout() {
        assertThat(splitTake(KEY, "ours", TIMEOUT.dividedBy(4).plusMillis(1))).isCompletedWithValue(TakeReply.BUSY);
        assertThat(first.value("key")).isEmpty();
    }

    @Test
    void splitTakeOfASharedKeyIsNotRepeated() {
        assertThat(splitTake(KEY.with(SharingMode.READERS), "r".repeat(32), Duration.ofMillis(1)))
                .isCompletedWithValue(TakeReply.BUSY);
        assertThat(first.value("key")).isEmpty();
    }

    /** The time runs out while the servers are asked whether the key is free, or already during the release. */
    @ParameterizedTest
    @ValueSource(ints = {800, 1_900})
    void splitVoteIsAnsweredWithinOneTimeoutAndStillReleased(int latencyMillis) {
        second.put("key", "rival", LONG);
        third.unreachable(true);
        first.latency(Duration.ofMillis(latencyMillis));

        assertThat(reply(quorum.acquire(KEY, new OwnerTokens(new SecureRandom()).next(), LONG, null, TIMEOUT)))
                .isCompletedWithValueMatching(reply -> !reply.acquired());
        assertThat(first.value("key")).isEmpty();
        assertThat(reply(quorum.take(KEY, "ours", LONG, TIMEOUT))).isCompletedWithValue(TakeReply.BUSY);
        assertThat(first.value("key")).isEmpty();
    }

    /** The callers start together, and each reaches another of the two remaining servers 40 ms sooner. */
    @ParameterizedTest
    @CsvSource({"true, 100", "false, 75"})
    void callersNearDifferentServersSoonSettleTheirSplit(boolean listServersAlike, int leastSettled) {
        third.unreachable(true);
        Random random = new Random(1);
        TimeSource seeded = proxy(TimeSource.class, (self, method, arguments) ->
                method.getName().equals("random") ? random : method.invoke(clock, arguments));
        LockStore one = new QuorumLockStore(List.of(first, distant(second), third), seeded);
        LockStore other = new QuorumLockStore(listServersAlike ? List.of(distant(first), second, third)
                : List.of(second, distant(first), third), seeded);
        int settled = 0;

        for (int round = 0; round < 100; round++) {
            LockKey key = LockKey.of("", "key" + round);
            List<CompletableFuture<TakeReply>> replies = Stream.of(one, other).map(caller ->
                    caller.take(key, caller.toString(), LONG, TIMEOUT).map(Answer::reply).toFuture()).toList();
            time.advanceTimeBy(TIMEOUT.dividedBy(2));
            settled += replies.stream().filter(reply -> reply.getNow(null) == TakeReply.TAKEN).count() == 1 ? 1 : 0;
        }

        assertThat(settled).isGreaterThanOrEqualTo(leastSettled);
    }

    private LockStore distant(LockStore server) {
        Duration eachWay = Duration.ofMillis(40);
        return proxy(LockStore.class, (self, method, arguments) ->
                method.getReturnType() != Mono.class ? method.invoke(server, arguments)
                        : Mono.delay(eachWay).then(Mono.fromCallable(() -> method.invoke(server, arguments)))
                                .flatMap(command -> (Mono<?>) command).delayElement(eachWay));
    }

    private static <T> T proxy(Class<T> type, InvocationHandler calls) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, calls));
    }

    /** Wins only the first server, which has this latency. The rival leaves the second at once. */
    private CompletableFuture<TakeReply> splitTake(LockKey key, String value, Duration latency) {
        second.put("key", "rival", LONG);
        third.faults(Fault.REFUSED);
        first.latency(latency);
        CompletableFuture<TakeReply> taken = quorum.take(key, value, LONG, TIMEOUT).map(Answer::reply).toFuture();
        second.delete("key");
        time.advanceTimeBy(TIMEOUT);
        return taken;
    }

    @Test
    void lateTakeThatWasBusyLeavesAnEqualValueAlone() {
        List.of(first, second, third).forEach(server -> server.put("key", "shared", LONG));
        third.faults(Fault.LATE);

        assertThat(reply(quorum.take(KEY, "shared", LONG, TIMEOUT)))
                .isCompletedWithValue(TakeReply.BUSY_WITH_EQUAL_VALUE);
        third.runLate();

        assertThat(third.value("key")).contains("shared");
    }

    @Test
    void releaseTimesOutRatherThanOvertakeAWrite() {
        QuorumMember member = new QuorumMember(first, List.of(), clock);
        first.faults(Fault.LATE);
        member.write(KEY, "ours", LONG, store -> store.take(KEY, "ours", LONG, LONG)).subscribe();

        assertThat(failure(member.release(KEY, "ours", TIMEOUT)).outcomeUnknown()).isFalse();
        assertThat(first.releases()).isZero();
    }

    @Test
    void timeoutOfAReleaseIncludesItsWaitBehindAWrite() {
        QuorumMember member = new QuorumMember(first, List.of(), clock);
        first.latency(TIMEOUT.minusMillis(100));
        member.write(KEY, "ours", TIMEOUT, store -> store.take(KEY, "ours", LONG, TIMEOUT)).subscribe();

        assertThat(failure(member.release(KEY, "ours", TIMEOUT)).isTimeout()).isTrue();
    }

    @Test
    void serverThatIsFarBehindIsSkippedUntilTheMajorityNeedsIt() {
        third.latency(TIMEOUT.dividedBy(2));
        for (int i = 0; i < QuorumMember.MOST_BEHIND + 10; i++) {
            quorum.query(KEY, TIMEOUT).subscribe();
        }

        assertThat(quorum.take(LockKey.of("", "other"), "ours", LONG, TIMEOUT).map(Answer::reply).toFuture())
                .isCompletedWithValue(TakeReply.TAKEN);
        assertThat(third.value("other")).isEmpty();

        second.unreachable(true);
        quorum.take(KEY, "ours", LONG, TIMEOUT).subscribe();
        assertThat(third.value("key")).contains("ours");
    }

    @Test
    void inspectionShowsALeaseForAsLongAsAMajorityHasIt() {
        first.put("key", "ours", LONG);
        third.put("key", "rival", LONG);
        assertThat(quorum.inspection().readLeases(KEY, TIMEOUT).block().kind()).isEqualTo(LockInfo.Kind.FREE);

        second.put("key", "ours", Duration.ofSeconds(5));

        assertThat(quorum.inspection().readLeases(KEY, TIMEOUT).block().leases()).hasSize(1)
                .containsEntry("ours", 5_000L);
    }

    /** The state of the command after one timeout. */
    private <T> CompletableFuture<T> reply(Mono<Answer<T>> command) {
        CompletableFuture<T> reply = command.map(Answer::reply).toFuture();
        time.advanceTimeBy(TIMEOUT);
        return reply;
    }

    private <T> StoreFailure failure(Mono<Answer<T>> command) {
        CompletableFuture<T> reply = reply(command);
        assertThat(reply).isCompletedExceptionally();
        return (StoreFailure) reply.handle((value, failure) -> failure).join();
    }
}
