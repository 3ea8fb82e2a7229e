package io.redislock.examples.moving;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;

import io.redislock.LockLostException;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.client.RedisException;
import org.redisson.config.Config;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;

/** Old instances lock with Redisson, new ones with this library, and those between take both locks. */
@ExtendWith(OnRedis.class)
class RedissonTest {

    private static final RedissonClient OLD = redisson();
    private static final RedissonClient BETWEEN = redisson();
    private static final ReactiveRedisLocks NEW = OnRedis.instance("lock:");
    private static final List<String> KEYS = List.of("a");

    private final ReactiveRedisLocks locks = OnRedis.instance("lock:");

    static RedissonClient redisson() {
        Config config = new Config();
        // The least of everything, which starts sooner.
        config.setLockWatchdogTimeout(600_000); // a lock that was left behind stays for longer than a test waits
        config.setThreads(2).setNettyThreads(2).useSingleServer()
                .setAddress(OnRedis.REDIS.uri())
                .setConnectionMinimumIdleSize(1)
                .setSubscriptionConnectionMinimumIdleSize(1);
        return Redisson.create(config);
    }

    @AfterEach
    void close() {
        locks.close().block(Await.PATIENCE);
    }

    @AfterAll
    static void shutDown() {
        NEW.close().block(Await.PATIENCE);
        OLD.shutdown();
        BETWEEN.shutdown();
    }

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "READ")
    @Tag("slow")
    void neitherDeploymentLosesAnUpdate(RedissonLock type) {
        locksOfTheseTypesExcludeEachOtherInBothDeployments(type, type);
    }

    @ParameterizedTest
    @CsvSource({"READ, WRITE", "WRITE, READ", "MULTI, PLAIN"})
    void locksOfTheseTypesExcludeEachOtherInBothDeployments(RedissonLock wrapped, RedissonLock other) {
        int permits = other.options.permits().orElse(1);
        boolean writes = wrapped == RedissonLock.WRITE || other == RedissonLock.WRITE;

        Version.assertExclusion(between(wrapped), other.oldCode.apply(OLD).uncancelled(), permits,
                () -> !writes || isAThreadParkedInRedisson());
        Version.assertExclusion(between(wrapped), Version.migrated(NEW, other.keys, other.options), permits);
    }

    @Test
    void readersOfAllThreeVersionsShareTheLock() {
        Version old = RedissonLock.READ.oldCode.apply(OLD);
        Version migrated = Version.migrated(NEW, KEYS, RedissonLock.READ.options);

        assertThat(between(RedissonLock.READ).call(Duration.ZERO, () -> {
            assertThat(old.call(Duration.ZERO, () -> { }).block(Await.PATIENCE)).isTrue();
            assertThat(migrated.call(Duration.ZERO, () -> { }).block(Await.PATIENCE)).isTrue();
        }).block(Await.PATIENCE)).isTrue();
    }

    @Test
    void losingTheNewLockWhileWaitingLeavesNoOldLock() {
        RLock old = OLD.getLock("a");
        old.lock();
        CompletableFuture<Void> ran = new CompletableFuture<>();
        CompletableFuture<Boolean> call =
                between(RedissonLock.REACTIVE).call(Await.PATIENCE, () -> ran.complete(null)).toFuture();
        String channel = "redisson_lock__channel:{a}";
        Await.until("it waits", () -> OnRedis.COMMANDS.pubsubNumsub(channel).get(channel) > 0);

        assertThat(locks.revoke("a").block(Await.PATIENCE)).isTrue();
        assertThat(call).failsWithin(Await.PATIENCE).withThrowableThat().withCauseInstanceOf(LockLostException.class);
        old.unlock();

        assertThat(ran).succeedsWithin(Await.PATIENCE);
        Await.until("it is free", () -> !old.isLocked());
    }

    @Test
    @Timeout(60)
    void blockingCodeThatLosesTheNewLockLeavesNoOldLock() {
        RLock old = BETWEEN.getLock("a");
        CompletableFuture<Boolean> rivalGotIt = new CompletableFuture<>();

        assertThatExceptionOfType(LockLostException.class).isThrownBy(() ->
                BlockingLocks.of(locks).withLocks(KEYS, held -> {
                    locks.revoke("a").subscribe();
                    while (!Thread.currentThread().isInterrupted()) {
                        LockSupport.park();
                    }
                    old.lockAsync().toCompletableFuture().join();
                    try {
                        return rivalGotIt.complete(OLD.getLock("a").tryLockAsync().toCompletableFuture().join());
                    } finally {
                        old.unlockAsync().toCompletableFuture().join();
                    }
                }));

        assertThat(rivalGotIt).isCompletedWithValue(false);
        assertThat(old.isLocked()).isFalse();
    }

    @Test
    void cancelledCallsLeaveNoOldLock() {
        Version between = between(RedissonLock.REACTIVE);
        for (int call = 0; call < 500; call++) {
            Disposable caller = between.call(Await.PATIENCE, () -> { }).subscribe();
            LockSupport.parkNanos(ThreadLocalRandom.current().nextInt(1_000_000)); // about what an answer takes
            caller.dispose();
        }

        assertThat(between.call(Await.PATIENCE, () -> { }).block(Await.PATIENCE)).isTrue();
        assertThat(OLD.getLock("a").isLocked()).isFalse();
    }

    @Test
    void onOneKeyEachFailsInsteadOfWaiting() {
        RLock theirs = OLD.getLock("lock:order:123");

        theirs.lock();
        assertThatExceptionOfType(LockUnavailableException.class)
                .isThrownBy(() -> locks.acquire("order:123").block(Await.PATIENCE)).withMessageContaining("WRONGTYPE");
        theirs.unlock();

        RedisLock ours = locks.acquire("order:123").block(Await.PATIENCE);
        assertThatExceptionOfType(RedisException.class).isThrownBy(theirs::lock).withMessageContaining("WRONGTYPE");
        ours.release().block(Await.PATIENCE);
    }

    /** So a store that kept only one of them would reject Redisson's from then on. */
    @Test
    void theOldCodeSeesBothFencingTokensAndTheNewOneIsGreater() {
        Mono<Long> theirs = BETWEEN.reactive().getFencedLock("a").lockAndGetToken();
        Mono<Long> lead = theirs
                .flatMap(old -> RedisLock.current().map(ours -> ours.fencingToken().orElseThrow() - old));

        assertThat(new BothLocks(locks).withBothLocks(KEYS, locks.defaults().fenced(), lead).block(Await.PATIENCE))
                .isPositive();
    }

    /**
     * The release of Redisson's write lock wakes only the threads that are already parked. One that is between its
     * failed attempt and parking sleeps until the lock would have expired.
     */
    private static boolean isAThreadParkedInRedisson() {
        return Thread.getAllStackTraces().values().stream()
                .map(stack -> Stream.of(stack).map(StackTraceElement::getClassName).toList())
                .anyMatch(stack -> stack.containsAll(List.of(
                        LockSupport.class.getName(), Semaphore.class.getName(), "org.redisson.RedissonLock")));
    }

    private Version between(RedissonLock type) {
        return type.oldCode.apply(BETWEEN).wrapped(locks, type.keys, type.options);
    }
}
