package io.redislock.reactor.cancelling;

import static io.redislock.RedisLockException.busy;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.CancelRounds;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BinaryOperator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;
import reactor.util.retry.Retry;

/** Cancels race with the grant, behind each operator that can drop a lock. */
class UsingWhenRaceTest {

    @RegisterExtension
    static final LocksFixture on = LocksFixture.onTheSharedServer();

    /** Neither the expiry nor the first renewal comes during the test, so nothing else removes a leaked key. */
    private static final LockOptions OPTIONS = LocksFixture.PATIENT.noWait();

    enum Operator {
        RETRY_WHEN((a, b) -> a.retryWhen(Retry.backoff(5, Duration.ofMillis(100)).filter(busy()))),
        TIMEOUT((a, b) -> a.timeout(Duration.ofMillis(20))),
        PUBLISH_ON((a, b) -> a.publishOn(Schedulers.parallel())),
        FILTER_WHEN((a, b) -> a.filterWhen(lock -> Mono.just(true).publishOn(Schedulers.parallel()))),
        ZIP((a, b) -> Mono.zip(a, b, (first, second) -> first)),
        FIRST_WITH_SIGNAL((a, b) -> Mono.firstWithSignal(a, b)),
        FLAT_MAP_NEXT((a, b) -> Flux.just(a, b).flatMap(each -> each).next());

        private final BinaryOperator<Mono<RedisLock>> combine;

        Operator(BinaryOperator<Mono<RedisLock>> combine) {
            this.combine = combine;
        }
    }

    @Test
    void cancellationsBehindTheLeakiestOperatorLeaveNothing() throws InterruptedException {
        race(Operator.PUBLISH_ON, 1_000);
    }

    @Tag("slow")
    @ParameterizedTest
    @EnumSource
    void fourThousandCancellationsLeaveNoKeyAndNoLeaseToRenew(Operator operator) throws InterruptedException {
        race(operator, 4_000);
    }

    private static void race(Operator operator, int rounds) throws InterruptedException {
        ReactiveRedisLocks locks = on.locks();
        String prefix = on.freshKey();
        AtomicInteger worked = new AtomicInteger();

        new CancelRounds(rounds, worked::get).cancelling(round -> RedisLock.usingWhen(
                operator.combine.apply(locks.acquireOrFail(prefix + ":a" + round, OPTIONS),
                        locks.acquireOrFail(prefix + ":b" + round, OPTIONS)),
                lock -> Mono.fromRunnable(worked::incrementAndGet).then(Mono.never())));

        LocksFixture.settle(locks, on.freshKey());
        Await.until("no key and no lease is left", () -> on.keys(prefix + ":*").isEmpty() && locks.holds().isEmpty());
        assertThat(worked.get()).as("calls that reached their work").isStrictlyBetween(0, rounds);
    }
}
