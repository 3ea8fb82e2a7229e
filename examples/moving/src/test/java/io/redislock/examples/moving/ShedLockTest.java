package io.redislock.examples.moving;

import static io.redislock.RedisLockException.busy;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.stream.Stream;

import io.lettuce.core.RedisClient;
import io.redislock.LockLoss;
import io.redislock.LockNotAcquiredException;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import net.javacrumbs.shedlock.core.DefaultLockingTaskExecutor;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.LockingTaskExecutor.TaskWithResult;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.provider.redis.spring.ReactiveRedisLockProvider;
import net.javacrumbs.shedlock.provider.redis.spring.RedisLockProvider;
import net.javacrumbs.shedlock.support.KeepAliveLockProvider;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** Old instances lock a job with ShedLock, new ones with this library, and one of them runs it. */
@ExtendWith(OnRedis.class)
class ShedLockTest {

    private static final LettuceConnectionFactory CONNECTIONS = OnRedis.springData();
    private static final ScheduledExecutorService KEEP_ALIVE = Executors.newSingleThreadScheduledExecutor();
    private static final Duration MINUTE = Duration.ofMinutes(1);
    private static final String KEY = "job-lock:default:nightly-report";

    private final RedisClient client = OnRedis.CLIENT;
    private final LockProvider shedLock = new RedisLockProvider(CONNECTIONS);

    // snippet: shedlock-keys
    ReactiveRedisLocks locks = ReactiveRedisLocks.builder(client)
            .keyPrefix("job-lock:default:") // ShedLock's prefix and environment
            .build();
    // end

    private int reports;
    private Mono<Void> writing = Mono.fromRunnable(() -> reports++);

    Mono<Void> report() {
        LockOptions job = locks.defaults().noWait().holdAtLeast(Duration.ofMinutes(10)).finishOnCancel();
        return locks.withLock("nightly-report", job, lock -> writeReport()).onErrorComplete(busy());
    }

    private Mono<Void> writeReport() {
        return writing;
    }

    @AfterEach
    void close() {
        locks.close().block(Await.PATIENCE);
    }

    @AfterAll
    static void stopKeepingAlive() {
        KEEP_ALIVE.shutdownNow();
    }

    static Stream<Named<LockProvider>> providers() {
        return Stream.of(
                Named.of("plain", new RedisLockProvider(CONNECTIONS)),
                Named.of("safe update", new RedisLockProvider.Builder(CONNECTIONS).safeUpdate(true).build()),
                Named.of("reactive", new ReactiveRedisLockProvider(CONNECTIONS)),
                Named.of("keep-alive", new KeepAliveLockProvider(new RedisLockProvider(CONNECTIONS), KEEP_ALIVE)));
    }

    @ParameterizedTest
    @MethodSource("providers")
    void eachSkipsTheJobWhileTheOtherRunsIt(LockProvider provider) {
        SimpleLock theirs = provider.lock(configuration(MINUTE, Duration.ZERO)).orElseThrow();
        report().block(Await.PATIENCE);
        assertThat(reports).isZero();
        theirs.unlock();

        Sinks.Empty<Void> written = Sinks.empty();
        writing = written.asMono();
        Disposable caller = report().subscribe();
        Await.until("it runs", () -> written.currentSubscriberCount() == 1);
        caller.dispose();

        assertThat(provider.lock(configuration(MINUTE, Duration.ZERO))).isEmpty();
        assertThat(written.currentSubscriberCount()).as("it goes on without its caller").isOne();
        written.tryEmitEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"ledger", "nightly-report"})
    void aBusyLockInsideTheJobFailsItAndTheRunStillCounts(String inner) {
        locks.acquire("ledger").block(Await.PATIENCE);
        writing = locks.withLock(inner, locks.defaults().noWait(), lock -> Mono.empty());

        assertThatExceptionOfType(LockNotAcquiredException.class).isThrownBy(() -> report().block(Await.PATIENCE));
        assertThat(lockByShedLock(MINUTE, Duration.ZERO)).isEmpty();
    }

    @Test
    void theLeastTimeOfEachKeepsTheOtherOut() {
        report().block(Await.PATIENCE);
        assertThat(lockByShedLock(MINUTE, Duration.ZERO)).as("ours is done, but holds for ten minutes").isEmpty();

        OnRedis.expire(KEY);
        Await.until("expired", () -> locks.query("nightly-report").blockOptional(Await.PATIENCE).isEmpty());
        lockByShedLock(MINUTE, MINUTE).orElseThrow().unlock();
        report().block(Await.PATIENCE);
        assertThat(reports).as("only that of the beginning").isOne();
    }

    @Test
    void eachGetsTheLockOfAnInstanceThatDiedWhenItExpires() {
        lockByShedLock(MINUTE, Duration.ZERO).orElseThrow();
        OnRedis.expire(KEY);
        assertThat(locks.acquire("nightly-report").blockOptional(Await.PATIENCE)).isPresent();

        OnRedis.expire(KEY);
        Await.until("ours has expired", () -> lockByShedLock(MINUTE, Duration.ZERO).isPresent());
    }

    @Test
    void anUnlockThatComesTooLateDeletesTheLockHere() {
        SimpleLock late = lockByShedLock(MINUTE, Duration.ZERO).orElseThrow();
        OnRedis.expire(KEY);

        RedisLock ours = locks.acquire("nightly-report").block(Await.PATIENCE);
        late.unlock();

        assertThat(ours.lost().block(Await.PATIENCE)).isEqualTo(LockLoss.DELETED);
    }

    @Test
    void withSafeUpdateItDoesNot() {
        LockProvider safe = new RedisLockProvider.Builder(CONNECTIONS).safeUpdate(true).build();
        SimpleLock late = safe.lock(configuration(MINUTE, Duration.ZERO)).orElseThrow();
        OnRedis.expire(KEY);

        RedisLock ours = locks.acquire("nightly-report").block(Await.PATIENCE);
        late.unlock();

        assertThat(ours.release().block(Await.PATIENCE)).as("it was still there").isTrue();
    }

    @Test
    void shedLockDoesNotHoldItsLockWhileAMonoRuns() throws Throwable {
        TaskWithResult<Mono<Boolean>> reactive = () -> Mono.fromSupplier(
                () -> lockByShedLock(MINUTE, Duration.ZERO).isPresent());

        Mono<Boolean> free = new DefaultLockingTaskExecutor(shedLock)
                .executeWithLock(reactive, configuration(MINUTE, Duration.ZERO)).getResult();

        assertThat(free.block(Await.PATIENCE)).isTrue();
    }

    private Optional<SimpleLock> lockByShedLock(Duration atMost, Duration atLeast) {
        return shedLock.lock(configuration(atMost, atLeast));
    }

    private static LockConfiguration configuration(Duration atMost, Duration atLeast) {
        return new LockConfiguration(Instant.now(), "nightly-report", atMost, atLeast);
    }
}
