package io.redislock.reactor.blockhound;

import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.ReentrantLock;
import org.junit.jupiter.api.Test;
import reactor.blockhound.BlockingOperationError;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

/** That the watch is on, and what it lets pass. */
class BlockHoundTest {

    /** As when two event loops close connections of one Cluster client. */
    @Test
    void lockThatAnotherThreadHoldsForAMomentIsWaitedFor() {
        ReentrantLock lock = new ReentrantLock();
        lock.lock();
        CompletableFuture<Void> passing = Mono.<Void>fromRunnable(() -> {
            lock.lock();
            lock.unlock();
        }).subscribeOn(Schedulers.parallel()).toFuture();
        Await.until("it is waited for", lock::hasQueuedThreads);
        lock.unlock();

        Mono.fromFuture(passing).block(Await.PATIENCE);
        assertThat(BlockHoundSetup.takeSeen()).isEmpty();
    }

    @Test
    void blockingOnANonBlockingThreadIsSeen() {
        Mono<Void> blocking = Mono.<Void>fromRunnable(() -> {
            try {
                Thread.sleep(1);
            } catch (InterruptedException interrupted) {
                Thread.currentThread().interrupt();
            }
        }).subscribeOn(Schedulers.parallel());

        Throwable failure = catchThrowable(() -> blocking.block(Duration.ofSeconds(5)));

        assertThat(failure).hasRootCauseInstanceOf(BlockingOperationError.class);
        assertThat(BlockHoundSetup.takeSeen()).hasSize(1);
    }
}
