package io.redislock.reactor.internal.thread;

import static io.redislock.reactor.internal.thread.Refusals.INTERVAL;
import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockUnavailableException;
import io.redislock.reactor.internal.work.ThreadLocalRestoringSubscriber;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** A postponed signal is delivered only when a test runs it. */
class RefusalsTest {

    private final List<Runnable> postponed = new ArrayList<>();
    private long nanos;
    private int delivered;
    private final Refusals refusals = new Refusals(postponed::add, () -> nanos);

    @Test
    void ordinaryThreadKeepsAllItsRefusals() {
        refuse(10 * INTERVAL);

        assertThat(delivered).isEqualTo(10 * INTERVAL);
    }

    @Test
    void sharedThreadPostponesOneInEachInterval() {
        SharedThread.borrowFor(() -> refuse(10 * INTERVAL - 1));

        assertThat(postponed).hasSize(9);
        postponed.forEach(Runnable::run);
        assertThat(delivered).isEqualTo(10 * INTERVAL - 1);
    }

    @Test
    void longRowFillsAFlatMapButPilesUpNoFurther() {
        SharedThread.borrowFor(() -> {
            refuse(Refusals.LONG_ROW);
            postponed.forEach(Runnable::run);
            postponed.clear();

            refuse(Refusals.MAX_WAITING);
            assertThat(postponed).hasSize(Refusals.MAX_WAITING);
            refuse(10 * INTERVAL);
        });

        assertThat(postponed).hasSize(Refusals.MAX_WAITING + 10);
    }

    @Test
    void eachThreadHasItsOwnRow() {
        onNonBlockingThread(() -> refuse(INTERVAL - 1));
        SharedThread.borrowFor(() -> refuse(INTERVAL - 1));

        assertThat(postponed).isEmpty();
    }

    @Test
    void rowOfANonBlockingThreadIsPostponedOnlyAfterItsSlice() {
        onNonBlockingThread(() -> {
            refuseEvery(Refusals.SCHEDULER_SLICE_NANOS / 1000, 1000);
            assertThat(postponed).isEmpty();
            refuseEvery(Refusals.SCHEDULER_SLICE_NANOS / 1000, INTERVAL);
        });

        assertThat(postponed).hasSize(1);
    }

    @Test
    void callsWithGapsFormNoRowEvenBesideALoop() {
        SharedThread.borrowFor(() -> refuse(INTERVAL));

        onNonBlockingThread(() -> refuseEvery(Refusals.GAP_NANOS, 10 * INTERVAL));

        assertThat(postponed).as("that of the loop").hasSize(1);
    }

    @Test
    void loopThatOftenWaitsForAProcessorUsesUpItsSlice() {
        onNonBlockingThread(() -> IntStream.range(0, 30).forEach(turn -> {
            refuseEvery(Refusals.GAP_NANOS / 100, 300);
            nanos += 10 * Refusals.GAP_NANOS;
        }));

        assertThat(postponed).isNotEmpty();
    }

    @Test
    void timeInsideASignalIsNoGap() {
        onNonBlockingThread(() -> IntStream.range(0, INTERVAL)
                .forEach(call -> refusals.deliver(() -> nanos += 10 * Refusals.GAP_NANOS)));

        assertThat(postponed).hasSize(1);
    }

    @Test
    void pendingCallEndsTheRowOfANonBlockingThread() {
        onNonBlockingThread(() -> {
            for (int round = 0; round < 10; round++) {
                refuseEvery(Refusals.GAP_NANOS / 2, INTERVAL - 1);
                refusals.onCallPending();
            }
        });

        assertThat(postponed).isEmpty();
    }

    @Test
    void rowOfABorrowedThreadEndsOnlyWhenItIsGivenBack() {
        SharedThread.borrowFor(() -> refuse(INTERVAL - 1));
        SharedThread.borrowFor(() -> {
            refuse(INTERVAL - 1);
            assertThat(postponed).isEmpty();
            nanos += Refusals.GAP_NANOS;
            refuse(1);
        });
        refuse(INTERVAL);

        assertThat(postponed).hasSize(1);
    }

    @Test
    void soleBatchGoesOnForASliceInThePool() {
        new OffloadedTask(() -> {
            refuse(10 * INTERVAL);
            assertThat(postponed).isEmpty();
            nanos += Refusals.POOL_SLICE_NANOS;
            refuse(INTERVAL);
        }).run();

        assertThat(postponed).hasSize(1);
    }

    @Test
    void batchGetsNoSliceWhileAnotherWaits() {
        SharedThread.borrowFor(() -> refuse(INTERVAL));

        new OffloadedTask(() -> refuse(INTERVAL)).run();

        assertThat(postponed).hasSize(2);
    }

    @Test
    void cancelledCallHearsNoRefusalAfterwards() {
        Mono<Object> call = ThreadLocalRestoringSubscriber.publishInCallerContext(null, refusals,
                caller -> Mono.error(new LockUnavailableException("key", "refused", null, false)));
        List<Disposable> calls = new ArrayList<>();
        SharedThread.borrowFor(() -> IntStream.range(0, 2 * INTERVAL).forEach(index ->
                calls.add(call.doOnError(refusal -> delivered++).onErrorComplete().subscribe())));
        assertThat(delivered).isEqualTo(2 * INTERVAL - 2);

        calls.get(INTERVAL - 1).dispose();

        postponed.get(0).run();
        assertThat(delivered).as("the cancelled call").isEqualTo(2 * INTERVAL - 2);
        postponed.get(1).run();
        assertThat(delivered).as("the other call").isEqualTo(2 * INTERVAL - 1);
    }

    private void refuse(int calls) {
        for (int call = 0; call < calls; call++) {
            refusals.deliver(() -> delivered++);
        }
    }

    private void refuseEvery(long intervalNanos, int calls) {
        for (int call = 0; call < calls; call++) {
            nanos += intervalNanos;
            refuse(1);
        }
    }

    private static void onNonBlockingThread(Runnable steps) {
        Mono.fromRunnable(steps).subscribeOn(Schedulers.single()).block(PATIENCE);
    }
}
