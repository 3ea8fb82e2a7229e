package io.redislock.reactor.shutdown;

import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.VirtualLocks;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import reactor.core.Scannable;
import reactor.core.publisher.BaseSubscriber;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** The work of Reactor's own {@code usingWhen} debits, and then credits under a second lock, while the locks close. */
class UsingWhenInDrainTest {

    private static final Mono<Long> DEBIT = Mono.just(0L).flatMap(begun -> Mono.delay(Duration.ofSeconds(2)));
    private static final Mono<String> CREDIT = Mono.just("credited");

    private final VirtualLocks virtual = new VirtualLocks();
    private final ReactiveRedisLocks locks = virtual.configured(builder -> { });

    enum SecondCall {
        WITH_LOCK(locks -> locks.withLock("to", lock -> CREDIT)),
        STREAM(locks -> locks.withLockMany("to", lock -> CREDIT).single()),
        SEVERAL_KEYS(locks -> locks.withLocks(List.of("fee", "to"), held -> CREDIT)),
        REACTORS_OWN(locks -> Mono.usingWhen(locks.acquireOrFail("to"), lock -> CREDIT, RedisLock::release)),
        HELPER(locks -> RedisLock.usingWhen(locks.acquireOrFail("to"), lock -> CREDIT)),
        FLIGHT(locks -> locks.singleFlight("to", Mono.empty(), lock -> CREDIT)),
        TAKE(locks -> locks.take("taken", "mine", Duration.ofSeconds(1)).filter(taken -> taken).flatMap(t -> CREDIT));

        private final Function<ReactiveRedisLocks, Mono<String>> call;

        SecondCall(Function<ReactiveRedisLocks, Mono<String>> call) {
            this.call = call;
        }
    }

    @AfterEach
    void close() {
        virtual.close();
    }

    @ParameterizedTest
    @EnumSource
    void callDuringTheDrainIsAdmitted(SecondCall second) {
        assertThat(close(underFirstLock(DEBIT.then(second.call.apply(locks))))).isCompletedWithValue("credited");
    }

    @ParameterizedTest
    @EnumSource
    void callThatWaitsWhenTheDrainBeginsGoesOnWaiting(SecondCall second) {
        virtual.locks.take("to", "rival", Duration.ofSeconds(3)).subscribe();

        assertThat(close(underFirstLock(second.call.apply(locks)))).isCompletedWithValue("credited");
    }

    @Test
    void subscribersOfAWaitingCallAreNotAskedUnderAMonitorOfItsKey() {
        List<String> monitors = new ArrayList<>();
        class Asked extends BaseSubscriber<String> implements Scannable {
            @Override
            public Object scanUnsafe(@SuppressWarnings("rawtypes") Attr key) {
                Stream.of(ManagementFactory.getThreadMXBean().dumpAllThreads(true, false))
                        .filter(thread -> thread.getThreadName().equals(Thread.currentThread().getName()))
                        .flatMap(thread -> Stream.of(thread.getLockedMonitors()))
                        .forEach(monitor -> monitors.add(monitor.getClassName()));
                monitors.add("asked");
                return null;
            }

            @Override
            protected void hookOnError(Throwable refusal) {
                monitors.add("refused");
            }
        }
        virtual.locks.take("to", "rival", Duration.ofSeconds(3)).subscribe();
        SecondCall.WITH_LOCK.call.apply(locks).subscribe(new Asked());
        monitors.clear();

        close(underFirstLock(DEBIT));

        assertThat(monitors).contains("asked", "refused").noneMatch(monitor -> monitor.startsWith("io.redislock"));
    }

    @Test
    void workThatBeginsDuringTheDrainIsAwaitedAndAdmittedToo() {
        CompletableFuture<String> inner = new CompletableFuture<>();
        Mono<Boolean> outer = locks.withLock("outer", lock -> DEBIT.then(Mono.deferContextual(context -> {
            underFirstLock(DEBIT.then(SecondCall.WITH_LOCK.call.apply(locks))).contextWrite(context)
                    .subscribe(inner::complete, inner::completeExceptionally);
            return Mono.just(true);
        })));

        assertThat(close(outer)).isCompletedWithValue(true);
        assertThat(inner).isCompletedWithValue("credited");
    }

    @Test
    void cleanUpMayCompensateUnderAnotherLock() {
        CompletableFuture<String> compensated = new CompletableFuture<>();

        close(Mono.usingWhen(locks.acquire("from"), lock -> DEBIT, lock -> SecondCall.WITH_LOCK.call.apply(locks)
                .doOnNext(compensated::complete).then(lock.release())));

        assertThat(compensated).isCompletedWithValue("credited");
    }

    @ParameterizedTest
    @EnumSource
    void callUnderAFluxIsRefused(SecondCall second) {
        assertRefused(close(Flux.usingWhen(locks.acquire("from"), lock -> DEBIT.then(second.call.apply(locks)),
                RedisLock::release).single()));
    }

    @Test
    void callUnderAResourceThatIsNoLockIsRefused() {
        underFirstLock(DEBIT.repeat(1).then()).subscribe();

        assertRefused(close(Mono.usingWhen(Mono.just("connection").hide(),
                connection -> DEBIT.then(SecondCall.WITH_LOCK.call.apply(locks)), Mono::just)));
    }

    @Test
    void callAfterTheReleaseIsRefused() {
        locks.withLock("other", lock -> DEBIT.repeat(1).then()).subscribe();

        assertRefused(close(underFirstLock(DEBIT).then(SecondCall.WITH_LOCK.call.apply(locks))));
    }

    @Test
    void callAfterTheDrainTimeoutIsRefused() {
        assertRefused(close(underFirstLock(DEBIT.repeat(10).then(SecondCall.WITH_LOCK.call.apply(locks)))));
    }

    @Test
    void batchThatOutlastsTheDrainStopsBetweenTwoItems() {
        List<String> steps = new ArrayList<>();
        Flux<?> batch = Flux.range(0, 100).concatMap(item -> locks.withLock("item" + item, lock -> DEBIT
                .doFirst(() -> steps.add("begun")).doOnNext(end -> steps.add("finished"))));

        assertRefused(close(underFirstLock(batch.then())));

        assertThat(steps).hasSize(22).endsWith("finished");
    }

    @Test
    void lastItemOfABatchDoesNotProlongClosingBeyondItsTimeouts() {
        underFirstLock(DEBIT.then(locks.withLock("item", lock -> Mono.never())).onErrorResume(lost -> Mono.never()))
                .subscribe();

        CompletableFuture<Void> closed = locks.close().toFuture();
        virtual.pass(Duration.ofSeconds(25));

        assertThat(closed).isCompleted();
        assertThat(virtual.store.value("item")).isEmpty();
    }

    private <T> Mono<T> underFirstLock(Mono<T> work) {
        return Mono.usingWhen(locks.acquire("from"), lock -> work, RedisLock::release);
    }

    private <T> CompletableFuture<T> close(Mono<T> transfer) {
        CompletableFuture<T> result = transfer.toFuture();
        virtual.pass(Duration.ofSeconds(1));
        CompletableFuture<Void> closed = locks.close().toFuture();
        virtual.pass(Duration.ofSeconds(25));

        assertThat(closed).isCompleted();
        assertThat(virtual.store.value("from")).isEmpty();
        return result;
    }

    private static void assertRefused(CompletableFuture<?> result) {
        assertThat(result).failsWithin(Duration.ZERO).withThrowableThat().havingCause()
                .isInstanceOf(LockUnavailableException.class).withMessageContaining("closed");
    }
}
