package io.redislock.examples.moving;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import java.util.Optional;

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
import net.javacrumbs.shedlock.provider.redis.spring.RedisLockProvider;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import reactor.core.publisher.Mono;

/** Old instances lock a job with ShedLock, new ones with this library, and one of them runs it. */
@ExtendWith(OnRedis.class)
class ShedLockTest {

    private static final LettuceConnectionFactory CONNECTIONS = OnRedis.springData();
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

    // snippet: shedlock-job
    Mono<Void> report() {
        LockOptions job = locks.defaults().noWait().holdAtLeast(Duration.ofMinutes(10));
        return locks.withLock("nightly-report", job, lock -> writeReport())
                .onErrorComplete(LockNotAcquiredException.class); // skip if busy
    }
    // end

    private Mono<Void> writeReport() {
        return Mono.fromRunnable(() -> reports++);
    }

    @AfterEach
    void close() {
        locks.close().block(Await.PATIENCE);
    }

    @Test
    void aJobThatShedLockRunsIsSkippedHere() {
        SimpleLock theirs = lockByShedLock(MINUTE, Duration.ZERO).orElseThrow();
        report().block(Await.PATIENCE);
        assertThat(reports).isZero();

        theirs.unlock();
        report().block(Await.PATIENCE);
        assertThat(reports).isOne();
    }

    @Test
    void aJobThatRunsHereIsSkippedByShedLock() {
        RedisLock ours = locks.acquire("nightly-report").block(Await.PATIENCE);
        assertThat(lockByShedLock(MINUTE, Duration.ZERO)).isEmpty();

        ours.release().block(Await.PATIENCE);
        assertThat(lockByShedLock(MINUTE, Duration.ZERO)).isPresent();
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
