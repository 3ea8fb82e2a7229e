package io.redislock.reactor.holding;

import io.redislock.LockLoss;
import io.redislock.LockOptions;
import io.redislock.LockState;
import io.redislock.internal.lease.LeaseClock;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.StoreLocks;
import io.redislock.reactor.support.EventLog;
import io.redislock.reactor.support.FaultyLockStore;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Rounds;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import reactor.test.util.RaceTestUtils;

import static org.assertj.core.api.Assertions.assertThat;

/** Release, extension and loss at the same moment, on real threads and a store in memory: everybody gets an answer. */
@Tag("slow")
class LeaseRaceTest {

    private static final int ROUNDS = Rounds.of(20_000);
    private static final LockOptions RENEWED = LockOptions.defaults().expiry(Duration.ofMinutes(1))
            .autoRenew(Duration.ofHours(1));
    private static final Duration MORE = Duration.ofMinutes(2);

    private final EventLog events = new EventLog();
    private final FaultyLockStore store = new FaultyLockStore(LeaseClock.system());
    private final ReactiveRedisLocks locks = StoreLocks.on(store, LeaseClock.system(), RENEWED, events);

    @Test
    void extensionAndReleaseBothEnd() throws Exception {
        for (int round = 0; round < ROUNDS; round++) {
            RedisLock lock = locks.acquire("key").block();
            CompletableFuture<Boolean> extended = new CompletableFuture<>();
            CompletableFuture<Boolean> released = new CompletableFuture<>();

            RaceTestUtils.race(
                    () -> lock.extend(MORE).subscribe(extended::complete, extended::completeExceptionally),
                    () -> lock.release().subscribe(released::complete, released::completeExceptionally));

            assertThat(released.get(10, TimeUnit.SECONDS)).isTrue();
            assertThat(extended.get(10, TimeUnit.SECONDS)).isNotNull();
            assertThat(lock.state()).isEqualTo(LockState.RELEASED);
            assertThat(store.value("key")).isEmpty();
        }
    }

    @Test
    void lossAndReleaseAreToldAsOneOfTheTwo() throws Exception {
        for (int round = 0; round < ROUNDS; round++) {
            events.clear();
            RedisLock lock = locks.acquire("key").block();
            CompletableFuture<LockLoss> lost = new CompletableFuture<>();
            lock.lost().subscribe(lost::complete, lost::completeExceptionally, () -> lost.complete(null));
            store.delete("key");

            // The extension finds no key: a loss, unless the release was first.
            CompletableFuture<Boolean> released = new CompletableFuture<>();
            RaceTestUtils.race(() -> lock.extend(MORE).subscribe(),
                    () -> lock.release().subscribe(released::complete));

            LockLoss loss = lost.get(10, TimeUnit.SECONDS);
            assertThat(released.get(10, TimeUnit.SECONDS)).isFalse();
            assertThat(loss == null || loss == LockLoss.DELETED).isTrue();
            Await.until("the end is told", () -> events.names().size() == 2);
            assertThat(events.names()).containsExactly("acquired", "lost DELETED");
        }
    }
}
