package io.redislock.reactor.kinds;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.assertj.core.api.Assertions.assertThatNullPointerException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.LockListener;
import io.redislock.LockLostException;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.LocksInUse;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.FaultyLockStore.Fault;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.test.publisher.PublisherProbe;

class WithLocksTest {

    private static final LockOptions OPTIONS = LockOptions.defaults();
    private static final List<String> KEYS = List.of("c", "a", "b", "a");

    private final VirtualLocks virtual = new VirtualLocks();
    private final ReactiveRedisLocks locks = virtual.locks;
    private final PublisherProbe<String> work = PublisherProbe.of(Mono.never());

    @AfterEach
    void close() {
        virtual.close();
    }

    @Test
    void workGetsEachKeyOnceWithItsToken() {
        Flux<String> keys = locks.withLocksMany(KEYS, OPTIONS.fenced(), held -> {
            assertThat(taken()).containsExactly("a", "b", "c");
            held.forEach((key, lock) -> assertThat(lock.key()).isEqualTo(key));
            held.forEach((key, lock) -> assertThat(lock.fencingToken()).isPresent());
            return Flux.fromIterable(held.keySet());
        });
        assertThat(virtual.store.commands()).isZero();

        assertThat(keys.repeat(1).collectList().block(PATIENCE)).containsExactly("a", "b", "c", "a", "b", "c");
        assertThat(taken()).isEmpty();
    }

    @Test
    void badInputThrowsAtTheCall() {
        for (List<String> keys : List.of(List.<String>of(), numbered(101), List.of("a", "z\ud800"))) {
            assertThatIllegalArgumentException().isThrownBy(() -> locks.withLocks(keys, Mono::just))
                    .withMessageContaining("key");
        }
        assertThatNullPointerException().isThrownBy(() -> locks.withLocks(Arrays.asList("a", null), Mono::just));
        assertThatNullPointerException().isThrownBy(() -> locks.withLocks(KEYS, null)).withMessage("work");
        assertThat(virtual.store.commands()).isZero();
    }

    @Test
    void aHundredKeysAreAcquiredAndJoined() {
        assertThat(locks.withLocks(numbered(100), outer ->
                locks.withLocks(numbered(100), OPTIONS.reentrant(), Mono::just)).block(PATIENCE)).hasSize(100);
        assertThat(virtual.store.releases()).isEqualTo(100);
    }

    @Test
    void freeKeysTakeTwoRoundTrips() {
        virtual.store.latency(Duration.ofMillis(10));
        locks.withLocks(numbered(50), held -> work.mono()).subscribe();

        virtual.pass(Duration.ofMillis(20));

        work.assertWasSubscribed();
    }

    @Test
    void laterKeysAreGivenBackBeforeAWaitWhateverTheMinimumHold() {
        virtual.store.latency(Duration.ofMillis(10));
        virtual.store.put("b", "other", Duration.ofSeconds(1));
        start(OPTIONS.holdAtLeast(Duration.ofMinutes(1)));

        virtual.pass(Duration.ofMillis(100));
        assertThat(taken()).containsExactly("a", "b");
        virtual.pass(Duration.ofSeconds(1));

        work.assertWasSubscribed();
        assertThat(locks.inUse().held()).hasSize(3);
    }

    @Test
    void laterKeysAreNotWaitedForEither() {
        virtual.store.latency(Duration.ofMillis(10));
        virtual.store.put("b", "other", null);
        virtual.store.put("c", "other", null);
        start(OPTIONS);

        virtual.pass(Duration.ofMillis(100));

        assertThat(locks.inUse().waiting()).extracting(LocksInUse.Waiting::key).containsExactly("b");
    }

    /** The listener stands in for another thread, which frees the key at that moment. */
    @Test
    void keyThatIsGrantedBeforeItsWaitIsReportedDoesNotStallTheCall() {
        List<RedisLock> holder = new ArrayList<>();
        ReactiveRedisLocks racing = virtual.configured(builder -> builder.listener(new LockListener() {
            @Override
            public void waiting(String name, String key) {
                holder.get(0).release().subscribe();
            }
        }));
        holder.add(racing.acquire("b").block(PATIENCE));

        CompletableFuture<?> result = racing.withLocks(KEYS, Mono::just).toFuture();
        virtual.pass(Duration.ofSeconds(1));

        assertThat(result).isCompleted();
    }

    @Test
    void oneOfTwoCallsThatDoNotWaitWins() {
        virtual.store.latency(Duration.ofMillis(10));
        start(OPTIONS.noWait());
        CompletableFuture<?> second = virtual.locksWith(OPTIONS.noWait()).withLocks(KEYS, Mono::just).toFuture();

        virtual.pass(Duration.ofMillis(100));

        work.assertWasSubscribed();
        assertFailed(second, LockNotAcquiredException.class, "a");
    }

    static Stream<LockOptions> waitsShorterThanAGiveBack() {
        return Stream.of(OPTIONS.noWait(), OPTIONS.retry(0, Duration.ofSeconds(1)),
                OPTIONS.retry(1, Duration.ofMillis(1)), OPTIONS.waitAtMost(Duration.ofMillis(25)));
    }

    /** A rival that got "b" would find "c" busy, and both would fail. */
    @ParameterizedTest
    @MethodSource("waitsShorterThanAGiveBack")
    void callWithoutTimeToWaitTakesNoKeyOutOfTurn(LockOptions options) {
        virtual.store.latency(Duration.ofMillis(10));
        start(options);

        virtual.pass(Duration.ofMillis(15));
        assertThat(taken()).containsExactly("a", "b");
        virtual.pass(Duration.ofMillis(15));

        work.assertWasSubscribed();
    }

    @Test
    void callThatHasUsedUpItsWaitTakesNoKeyOutOfTurn() {
        RedisLock busy = locks.acquire("a").block(PATIENCE);
        virtual.store.latency(Duration.ofMillis(10));
        start(OPTIONS.waitAtMost(Duration.ofSeconds(1)));
        virtual.pass(Duration.ofMillis(975));
        busy.release().subscribe();

        for (int millis = 0; millis < 30 && !taken().contains("b"); millis++) {
            virtual.pass(Duration.ofMillis(1));
        }

        assertThat(taken()).containsExactly("a", "b");
    }

    @Test
    void errorNamesTheFirstBusyKeyEvenIfALaterOneFailsSooner() {
        locks.acquire("c").block(PATIENCE);
        virtual.store.put("b", "other", null);
        virtual.store.latency(Duration.ofMillis(10));
        CompletableFuture<String> result = start(OPTIONS.noWait().reentrant());

        virtual.pass(Duration.ofMillis(100));

        assertFailed(result, LockNotAcquiredException.class, "b");
    }

    @Test
    void manyKeysFitASmallPendingLimitAndLeaveRoomForOtherCalls() {
        ReactiveRedisLocks limited = virtual.configured(builder -> builder.maxPending(4));
        virtual.store.latency(Duration.ofMillis(10));
        CompletableFuture<?> many = limited.withLocks(numbered(100), Mono::just).toFuture();
        virtual.pass(Duration.ofMillis(15));
        CompletableFuture<?> other = limited.withLock("a", Mono::just).toFuture();

        virtual.pass(Duration.ofSeconds(2));

        assertThat(many).isCompleted();
        assertThat(other).isCompleted();
    }

    static Stream<LockOptions> waitsOfTenSeconds() {
        return Stream.of(OPTIONS, OPTIONS.retry(5, Duration.ofSeconds(2)).jitter(0));
    }

    @ParameterizedTest
    @MethodSource("waitsOfTenSeconds")
    void allKeysShareOneWait(LockOptions options) {
        virtual.store.put("a", "other", Duration.ofSeconds(3));
        virtual.store.put("b", "other", Duration.ofSeconds(7));
        virtual.store.put("c", "other", null);
        CompletableFuture<String> result = start(options);

        virtual.pass(Duration.ofMillis(9_900));
        assertThat(result).isNotDone();
        virtual.pass(Duration.ofMillis(200));

        assertFailed(result, LockNotAcquiredException.class, "c");
        assertThat(taken()).containsExactly("c");
        work.assertWasNotSubscribed();
    }

    @Test
    void earlierKeysAreRenewedDuringTheWait() {
        virtual.store.put("c", "other", Duration.ofMinutes(2));
        start(OPTIONS.waitAtMost(Duration.ofMinutes(5)));

        virtual.pass(Duration.ofMinutes(3));

        work.assertWasSubscribed();
        work.assertWasNotCancelled();
    }

    static Stream<LockOptions> limitsOfOneSecond() {
        return Stream.of(OPTIONS.autoRenew(Duration.ofSeconds(1)), OPTIONS.expiry(Duration.ofSeconds(1)).noRenewal());
    }

    @ParameterizedTest
    @MethodSource("limitsOfOneSecond")
    void limitsCountFromTheLastGrant(LockOptions options) {
        RedisLock busy = locks.acquire("c").block(PATIENCE);
        List<RedisLock> held = new ArrayList<>();
        CompletableFuture<?> result =
                locks.withLocks(KEYS, options, all -> Mono.create(sink -> held.addAll(all.values()))).toFuture();
        virtual.pass(Duration.ofMillis(1_500));
        busy.release().subscribe();

        virtual.pass(Duration.ofMillis(950));
        assertThat(held).hasSize(3).allMatch(RedisLock::isAcquired);
        virtual.pass(Duration.ofMillis(60));

        assertThatThrownBy(() -> result.getNow(null)).hasCauseInstanceOf(LockLostException.class);
    }

    @Test
    void minimumHoldCountsFromTheLastGrant() {
        RedisLock busy = locks.acquire("c").block(PATIENCE);
        locks.withLocks(KEYS, OPTIONS.holdAtLeast(Duration.ofSeconds(1)), Mono::just).subscribe();
        virtual.pass(Duration.ofMillis(1_500));
        busy.release().subscribe();

        virtual.pass(Duration.ofMillis(990));
        assertThat(taken()).containsExactly("a", "b", "c");
        virtual.pass(Duration.ofMillis(20));

        assertThat(taken()).isEmpty();
    }

    @ParameterizedTest
    @MethodSource("limitsOfOneSecond")
    void joinedKeyKeepsTheLimitsOfItsLease(LockOptions outer) {
        virtual.store.put("c", "other", Duration.ofMillis(500));
        CompletableFuture<String> result = locks.withLock("a", outer,
                a -> locks.withLocks(KEYS, OPTIONS.reentrant(), held -> work.mono())).toFuture();

        virtual.pass(Duration.ofMillis(1_010));

        work.assertWasCancelled();
        assertFailed(result, LockLostException.class, "a");
    }

    @Test
    void keyThatIsLostDuringTheWaitIsAwaitedAgainWithoutTheLaterOnes() {
        virtual.store.put("c", "other", Duration.ofSeconds(20));
        CompletableFuture<String> result = start(OPTIONS.waitAtMost(Duration.ofMinutes(5)));

        virtual.store.put("a", "other", Duration.ofSeconds(40));
        virtual.pass(Duration.ofSeconds(30));
        assertThat(taken()).containsExactly("a");
        work.assertWasNotSubscribed();
        virtual.pass(Duration.ofSeconds(15));

        work.assertWasSubscribed();
        assertThat(result).isNotDone();
        assertThat(locks.inUse().held()).hasSize(3);
    }

    @Test
    void lossDoesNotProlongTheWait() {
        virtual.store.put("c", "other", null);
        CompletableFuture<String> result = start(OPTIONS.waitAtMost(Duration.ofSeconds(15)));

        virtual.store.delete("b");
        virtual.pass(Duration.ofMillis(15_100));

        assertFailed(result, LockNotAcquiredException.class, "c");
        assertThat(taken()).containsExactly("c");
        assertThat(locks.inUse().waiting()).isEmpty();
    }

    @Test
    void failedExtensionsSkipNoOtherKey() {
        List<RedisLock> parts = new ArrayList<>();
        CompletableFuture<RedisLock> all = new CompletableFuture<>();
        locks.withLocks(KEYS, held -> RedisLock.current().doOnNext(all::complete)
                .then(Mono.create(sink -> parts.addAll(held.values())))).toFuture();
        virtual.store.unreachable(true);

        assertFailed(all.getNow(null).extend(Duration.ofMinutes(5)).toFuture(), LockUnavailableException.class, "c");

        assertThat(parts).hasSize(3).allMatch(part -> part.state() == LockState.SUSPECT, "was tried");
    }

    @ParameterizedTest
    @ValueSource(strings = {"a", "b", "c"})
    void losingOneKeyCancelsTheWork(String key) {
        CompletableFuture<String> result = start(OPTIONS);

        virtual.store.delete(key);
        virtual.pass(Duration.ofSeconds(15));

        assertFailed(result, LockLostException.class, key);
        work.assertWasCancelled();
        assertThat(taken()).isEmpty();
    }

    @Test
    void lossThatOnlyTheReleaseFindsNamesItsKey() {
        assertFailed(locks.withLocks(KEYS, held -> Mono.fromRunnable(() -> virtual.store.delete("b"))).toFuture(),
                LockLostException.class, "b");
    }

    @ParameterizedTest
    @ValueSource(ints = {5, 15, 25, 35})
    void cancelAtAnyStepReleasesEveryKey(int millis) {
        virtual.store.latency(Duration.ofMillis(10));
        CompletableFuture<String> result = start(OPTIONS);
        virtual.pass(Duration.ofMillis(millis));

        result.cancel(true);
        virtual.pass(Duration.ofSeconds(1));

        assertThat(taken()).isEmpty();
    }

    @Test
    void outageHalfWayReleasesTheEarlierKeys() {
        virtual.store.latency(Duration.ofMillis(10));
        CompletableFuture<String> result = start(OPTIONS);

        virtual.store.faults(Fault.REFUSED);
        virtual.pass(Duration.ofSeconds(1));

        assertFailed(result, LockUnavailableException.class, "b");
        assertThat(taken()).isEmpty();
    }

    @Test
    void minimumHoldAppliesOnlyIfTheWorkRan() {
        LockOptions options = OPTIONS.noWait().holdAtLeast(Duration.ofMinutes(1));
        virtual.store.put("c", "other", null);
        assertFailed(start(options), LockNotAcquiredException.class, "c");
        virtual.store.delete("c");
        assertThat(taken()).isEmpty();

        locks.withLocks(KEYS, options, Mono::just).block(PATIENCE);

        assertThat(taken()).containsExactly("a", "b", "c");
    }

    @Test
    void currentLockStandsForAllKeys() {
        RedisLock all = locks.withLocks(KEYS, held -> RedisLock.current()
                .delayUntil(lock -> lock.extend(Duration.ofMinutes(5)))
                .doOnNext(lock -> {
                    assertThat(lock.state()).isEqualTo(LockState.HELD);
                    assertThat(lock.value()).isEqualTo(held.get("a").value());
                    assertThat(held.get("c").remaining()).isGreaterThan(Duration.ofMinutes(4));
                })).block(PATIENCE);

        assertThat(all.key()).isEqualTo("a");
        assertThat(all.state()).isEqualTo(LockState.RELEASED);
        assertThat(all.remaining()).isZero();
    }

    private CompletableFuture<String> start(LockOptions options) {
        return locks.withLocks(KEYS, options, held -> work.mono()).toFuture();
    }

    private List<String> taken() {
        return Stream.of("a", "b", "c").filter(key -> virtual.store.value(key).isPresent()).toList();
    }

    private static List<String> numbered(int count) {
        return IntStream.range(0, count).mapToObj(i -> "key:" + i).toList();
    }

    private static void assertFailed(CompletableFuture<?> result, Class<?> type, String key) {
        assertThatThrownBy(() -> result.getNow(null)).cause().isInstanceOf(type)
                .hasFieldOrPropertyWithValue("key", key);
    }
}
