package io.redislock.reactor.blocking;

import static io.redislock.reactor.support.LocksFixture.PATIENT;
import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.LockOptions;
import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.PlainDecorator;
import io.redislock.testsupport.Await;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledForJreRange;
import org.junit.jupiter.api.condition.JRE;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/** Which threads may call {@link BlockingLocks}, and what runs on them. */
class CallingThreadTest {

    @RegisterExtension
    static final LocksFixture REDIS = LocksFixture.onTheSharedServer();

    private final BlockingLocks blocking = BlockingLocks.of(REDIS.locks());
    private final String key = REDIS.freshKey();
    private final String other = REDIS.freshKey();
    private final Semaphore gate = new Semaphore(0);

    @Test
    void decoratorNeitherMovesNorRepeatsTheWork() {
        List<Thread> runs = new CopyOnWriteArrayList<>();
        BlockingLocks decorated = Decorated.with(REDIS.locks(),
                lock -> lock.subscribeOn(Schedulers.boundedElastic()).publishOn(Schedulers.parallel()).retry(2));

        assertThatThrownBy(() -> decorated.runWithLock(key, lock -> {
            runs.add(Thread.currentThread());
            throw new IOException();
        })).isInstanceOf(IOException.class);

        assertThat(runs).containsExactly(Thread.currentThread());
    }

    @Test
    void noOtherCallIsSignalledOnTheCallingThread() {
        ReactiveRedisLocks locks = REDIS.locks(builder -> builder.drainTimeout(PATIENCE));
        REDIS.put(other, "theirs", Duration.ofMinutes(10));
        CompletableFuture<Thread> waiter = locks.acquireOrFail(other, PATIENT.waitAtMost(Duration.ofHours(1)))
                .materialize().map(end -> Thread.currentThread()).toFuture();

        // Closing ends the other call's wait at once.
        BlockingLocks.of(locks).runWithLock(key, lock -> locks.close().subscribe());

        assertThat(waiter).succeedsWithin(PATIENCE).isNotSameAs(Thread.currentThread());
    }

    @Test
    void reentrantCallsOfTheWorkNeedNoOtherThread() {
        Mono<Thread> reentered =
                REDIS.locks().withLock(key, PATIENT.reentrant().noWait(), again -> Mono.just(Thread.currentThread()));

        List<Thread> threads = blocking.withLock(key, lock -> reentered.repeat(2).collectList().block());

        assertThat(threads).hasSize(3).containsOnly(Thread.currentThread());
    }

    @Test
    void decoratorSeesTheCallersTenantForEachKey() {
        ThreadLocal<String> tenant = ThreadLocal.withInitial(() -> ":default");
        BlockingLocks perTenant = BlockingLocks.of(new PlainDecorator(REDIS.locks()) {

            @Override
            public Mono<RedisLock> acquireOrFail(String name, LockOptions options) {
                return super.acquireOrFail(name + tenant.get(), options);
            }
        });
        tenant.set(":acme");

        long held = perTenant.withLocks(List.of(key, other),
                all -> REDIS.redis().exists(key + ":acme", other + ":acme"));

        assertThat(held).isEqualTo(2);
    }

    @Test
    void threadsThatMustNotBlockAreRejectedBeforeAnythingIsSent() {
        BlockingLocks watched = Decorated.with(REDIS.locks(), lock -> lock.doFirst(gate::release));
        Mono<Integer> call = Mono.fromCallable(() -> watched.withLock(key, lock -> 1));

        assertThatIllegalStateException().isThrownBy(() -> call.subscribeOn(Schedulers.parallel()).block(PATIENCE))
                .withMessageContainingAll("parallel", "withLockCallable");
        // Work starts on the event loop, unless that has used up its budget.
        assertThatIllegalStateException().isThrownBy(() -> REDIS.locks()
                .withLock(other, lock -> Thread.currentThread().getName().startsWith("lettuce") ? call : Mono.empty())
                .repeat().blockFirst(PATIENCE)).withMessageContainingAll("lettuce", "withLockCallable");
        assertThat(gate.availablePermits()).isZero();
    }

    @Test
    void onlyThreadOfTheConfiguredSchedulerMayCallAndNest() {
        Scheduler single = Schedulers.newBoundedElastic(1, 10, "single");
        ReactiveRedisLocks locks = REDIS.locks(builder -> builder.scheduler(single));
        try {
            assertThat(Mono.fromCallable(() -> BlockingLocks.of(locks).withLocks(List.of(key, REDIS.freshKey()),
                    all -> locks.withLockCallable(other, inner -> "done").block()))
                    .subscribeOn(single).block(PATIENCE)).isEqualTo("done");
        } finally {
            locks.close().block(PATIENCE);
            single.dispose();
        }
    }

    /** There are more callers than carriers, so pinned ones could never all meet. */
    @Test
    @EnabledForJreRange(min = JRE.JAVA_21)
    void virtualThreadsAreNotPinned() throws Exception {
        int callers = 500;
        CyclicBarrier all = new CyclicBarrier(callers);
        Executor virtual = (Executor) Executors.class.getMethod("newVirtualThreadPerTaskExecutor").invoke(null);

        assertThat(Flux.range(0, callers).flatMap(i -> Mono.fromCallable(() ->
                blocking.withLock(REDIS.freshKey(), lock -> all.await())).subscribeOn(Schedulers.fromExecutor(virtual)),
                callers).count().block(PATIENCE)).isEqualTo(callers);
    }

    /** Before Java 24, a monitor pins a virtual thread. */
    @Test
    void neitherWorkNorWaitHoldsAMonitor() {
        Callable<Boolean> call = () -> blocking.withLock(key, PATIENT.waitAtMost(PATIENCE), lock -> {
            gate.acquire();
            return true;
        });
        List<Caller<Boolean>> callers = List.of(new Caller<>(call), new Caller<>(call));
        Await.until("one works and one waits", () -> gate.hasQueuedThreads()
                && callers.stream().allMatch(caller -> caller.thread.getState() == Thread.State.WAITING));
        List<String> names = callers.stream().map(caller -> caller.thread.getName()).toList();

        assertThat(ManagementFactory.getThreadMXBean().dumpAllThreads(true, false))
                .filteredOn(thread -> names.contains(thread.getThreadName()))
                .hasSize(2).allMatch(thread -> thread.getLockedMonitors().length == 0);
        gate.release(2);
        assertThat(callers).extracting(Caller::failure).containsOnlyNulls();
    }
}
