package io.redislock.reactor.threads;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import java.util.concurrent.RejectedExecutionException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/** The application's scheduler cannot start a thread. */
class SchedulerWithoutThreadsTest {

    @RegisterExtension
    static final LocksFixture REDIS = LocksFixture.onTheSharedServer();

    private final String key = REDIS.freshKey();
    private final ReactiveRedisLocks locks = REDIS.locks(builder -> builder.scheduler(new FailingScheduler()));
    private volatile boolean shortage;

    @AfterEach
    void endShortage() {
        shortage = false;
    }

    @Test
    void acquisitionFailsAndLeavesNoKey() {
        shortage = true;

        assertThatThrownBy(() -> locks.acquireOrFail(key).block(Await.PATIENCE))
                .isInstanceOf(RejectedExecutionException.class);

        Await.until("the key is released", () -> !REDIS.exists(key));
    }

    @Test
    void finishedWorkStillHasItsResult() {
        assertThat(locks.withLock(key, lock -> {
            shortage = true;
            return Mono.just("done");
        }).block(Await.PATIENCE)).isEqualTo("done");
    }

    private final class FailingScheduler implements Scheduler {

        @Override
        public Disposable schedule(Runnable task) {
            if (shortage) {
                throw new OutOfMemoryError("unable to create native thread");
            }
            return Schedulers.boundedElastic().schedule(task);
        }

        @Override
        public Worker createWorker() {
            return Schedulers.boundedElastic().createWorker();
        }
    }
}
