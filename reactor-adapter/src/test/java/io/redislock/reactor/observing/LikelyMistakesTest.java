package io.redislock.reactor.observing;

import static io.redislock.RedisLockException.busy;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.LockListener;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;

/** Each gets one warning that names the remedy, and the call ends as it would without. */
class LikelyMistakesTest {

    @RegisterExtension
    static final LocksFixture on = LocksFixture.onTheSharedServer();

    private static final LockOptions ONCE = LocksFixture.PATIENT.noWait();

    private final ReactiveRedisLocks locks = on.locks();
    private final String key = on.freshKey();
    private final LoggedLines log = new LoggedLines();

    @AfterEach
    void restoreTheLog() {
        log.close();
    }

    @Test
    void aBlockingFunctionReturnsAPublisher() {
        Mono<String> save = Mono.fromSupplier(() -> "saved");

        assertThatThrownBy(() -> locks.withLockCallable(key, lock -> save).block(Await.PATIENCE))
                .hasMessageContainingAll(key, "without the lock", "withLock");
        assertThatThrownBy(() -> locks.withLocksCallable(List.of(key), held -> save).block(Await.PATIENCE))
                .hasMessageContainingAll(key, "without the lock", "withLock");
    }

    @Test
    void finishedResultsAreNoMistake() {
        locks.withLockCallable(key, lock -> "done").block(Await.PATIENCE);
        locks.withLockCallable(key, lock -> CompletableFuture.completedFuture("done")).block(Await.PATIENCE);

        assertThat(log.naming(key)).isEmpty();
    }

    @Test
    void aFutureThatHidesItsStateFailsNoCall() {
        Object stage = CompletableFuture.completedStage("done");

        assertThat(locks.withLockCallable(key, lock -> stage).block(Await.PATIENCE)).isSameAs(stage);
        assertThat(log.naming(key)).isEmpty();
    }

    @Test
    void theKeyIsDataWithoutAnExpiry() {
        on.redis().set(key, "an order");

        assertThat(locks.acquire(key, ONCE).block(Await.PATIENCE)).isNull();
        assertThat(log.naming(key)).singleElement().asString().contains("WARN", "never expires", "keyPrefix");
        for (LockOptions kind : List.of(ONCE, ONCE.fenced(), ONCE.readLock(), ONCE.permits(2))) {
            assertThatThrownBy(() -> locks.acquireOrFail(key, kind).block(Await.PATIENCE)).matches(busy())
                    .hasMessageContainingAll("never expires", "may be data");
        }

        assertThat(log.naming(key)).hasSize(1);
        assertThat(on.redis().get(key)).isEqualTo("an order");
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void aCandidateFindsDataWithoutAnExpiry(boolean withPermits) {
        on.redis().set(key, "an order");
        ReactiveRedisLocks own = on.locks(builder -> builder);
        LockOptions options = withPermits ? LocksFixture.PATIENT.permits(2) : LocksFixture.PATIENT;

        Disposable candidacy = own.whileLeader(key, options, term -> Mono.never()).subscribe();
        Await.until("the candidate warns", () -> !log.naming(key).isEmpty());
        assertThat(own.acquire(key, options.noWait()).block(Await.PATIENCE)).isNull();
        candidacy.dispose();

        assertThat(log.naming(key)).singleElement().asString().contains("WARN", "never expires", "keyPrefix");
        assertThat(on.redis().get(key)).isEqualTo("an order");
    }

    @Test
    void aSleepingCandidateFindsALeaseReplacedByData() {
        on.put(key, "another", Duration.ofHours(1));
        CountDownLatch waiting = new CountDownLatch(1);
        ReactiveRedisLocks own = on.locks(builder -> builder.listener(new LockListener() {
            @Override
            public void waiting(String name, String busyKey) {
                waiting.countDown();
            }
        }));
        LockOptions sleepy = LocksFixture.PATIENT.retry(Long.MAX_VALUE, Duration.ofHours(1));
        Disposable candidacy = own.whileLeader(key, sleepy, term -> Mono.never()).subscribe();
        Await.until("the candidate waits", () -> waiting.getCount() == 0);
        assertThat(log.naming(key)).isEmpty();

        on.redis().set(key, "an order");

        Await.until("the candidate warns", () -> !log.naming(key).isEmpty());
        candidacy.dispose();
        assertThat(log.naming(key)).singleElement().asString().contains("WARN", "never expires");
    }

    @Test
    void aTestsBusyKeyIsNoDataForACandidate() {
        InMemoryLocks inMemory = new InMemoryLocks();
        inMemory.makeBusy(key);

        inMemory.whileLeader(key, term -> Mono.never()).subscribe().dispose();

        assertThat(log.naming(key)).isEmpty();
    }

    @Test
    void aLeaseAndATestsBusyKeyAreNoData() {
        on.put(key, "another", Duration.ofMinutes(1));
        InMemoryLocks inMemory = new InMemoryLocks();
        inMemory.makeBusy(key);

        for (ReactiveRedisLocks each : List.of(locks, inMemory)) {
            assertThatThrownBy(() -> each.acquireOrFail(key, ONCE).block(Await.PATIENCE)).matches(busy())
                    .hasMessageNotContaining("never expires");
        }
        assertThat(log.naming(key)).isEmpty();
    }
}
