package io.redislock.spring.boot.owners;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.LockLostException;
import io.redislock.LockNotAcquiredException;
import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Contexts;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.context.event.EventListener;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;
import org.springframework.transaction.support.DefaultTransactionStatus;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.core.scheduler.Schedulers;
import reactor.util.function.Tuple2;
import reactor.util.retry.Retry;

/** How a blocking transaction begins and ends as an owner. */
class KeptByJdbcTransactionTest {

    private final String key = UUID.randomUUID().toString();
    private final DriverManagerDataSource database =
            new DriverManagerDataSource("jdbc:h2:mem:" + key + ";DB_CLOSE_DELAY=-1");
    private final JdbcTemplate jdbc = new JdbcTemplate(database);
    private final DataSourceTransactionManager manager = new DataSourceTransactionManager(database);
    private final TransactionTemplate transaction = new TransactionTemplate(manager);

    KeptByJdbcTransactionTest() {
        jdbc.execute("create table account as select 0 as balance");
    }

    @Test
    void callbackAfterTheCommitCanAwaitAWorkerThatLocksTheKey() {
        run(locks -> transaction.executeWithoutResult(status -> {
            TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                @Override
                public void afterCommit() {
                    CompletableFuture.runAsync(() -> BlockingLocks.of(locks)
                            .withLock(key, locks.defaults().noWait(), lock -> deposit())).join();
                }
            });
            BlockingLocks.of(locks).withLock(key, lock -> deposit());
        }));

        assertThat(balance()).isEqualTo(2);
    }

    @Test
    void lossDuringAListenerBeforeTheCommitRollsBack() {
        run(locks -> assertThatThrownBy(() -> transaction.executeWithoutResult(status -> {
            BlockingLocks.of(locks).withLock(key, lock -> deposit());
            TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                @Override
                public void beforeCommit(boolean readOnly) {
                    locks.revoke(key).block(Await.PATIENCE);
                }
            });
        })).isInstanceOf(LockLostException.class));

        assertThat(balance()).isZero();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void handleFromAnotherThreadLosesNoUpdate(boolean firstAttemptIsElsewhere) {
        run(locks -> Flux.range(0, 100).flatMap(call -> Mono.fromRunnable(() -> transaction.execute(status -> {
            Mono<RedisLock> retried = locks.acquireOrFail(key, locks.defaults().noWait())
                    .retryWhen(Retry.fixedDelay(Long.MAX_VALUE, Duration.ofMillis(2)));
            RedisLock lock = (firstAttemptIsElsewhere ? retried.subscribeOn(Schedulers.parallel()) : retried)
                    .block(Await.PATIENCE);
            deposit();
            lock.release().block(Await.PATIENCE);
            return Mono.delay(Duration.ofMillis(2)).block();
        })).subscribeOn(Schedulers.boundedElastic()), 8).blockLast(Await.PATIENCE));

        assertThat(balance()).isEqualTo(100);
    }

    @Test
    void chainOfHandlesCanIncludeAKeptKey() {
        run(locks -> transaction.executeWithoutResult(status -> {
            BlockingLocks.of(locks).withLock(key, lock -> deposit());

            Tuple2<RedisLock, RedisLock> both = locks.acquireOrFail(key + ":first").publishOn(Schedulers.parallel())
                    .zipWhen(first -> locks.acquireOrFail(key, locks.defaults().noWait())).block(Await.PATIENCE);
            both.getT2().release().then(both.getT1().release()).block(Await.PATIENCE);

            assertThat(locks.holds()).hasSize(2);
        }));
    }

    @Test
    void jobThatTheTransactionHasStartedWaitsForItsCommit() {
        CompletableFuture<Integer> job = new CompletableFuture<>();

        run(locks -> {
            transaction.executeWithoutResult(status -> {
                BlockingLocks.of(locks).withLock(key, lock -> deposit());
                locks.withLockCallable(key, lock -> balance()).subscribe(job::complete);
                Await.until("the job waits or has run", () -> job.isDone() || !locks.inUse().waiting().isEmpty());
            });

            assertThat(job).succeedsWithin(Await.PATIENCE).isEqualTo(1);
        });
    }

    @ParameterizedTest
    @ValueSource(strings = {"future", "sink", "listener", "listener's first call"})
    void pipelineThatTheTransactionDoesNotBlockOnWaitsForItsCommit(String form) {
        CompletableFuture<Integer> seen = new CompletableFuture<>();
        Sinks.Many<Integer> sink = Sinks.many().unicast().onBackpressureBuffer();
        Listener listener = new Listener();

        Contexts.withDefaultDrain(RedisServer.shared()).withBean(Listener.class, () -> listener).run(context -> {
            ReactiveRedisLocks locks = context.getBean(ReactiveRedisLocks.class);
            Mono<Integer> read = locks.withLockCallable(key, lock -> balance()).doOnNext(seen::complete);
            Mono<Integer> job = form.endsWith("first call") ? read : locks.withLock(key + ":other", lock -> read);
            Thread consumer = new Thread(() -> sink.asFlux().flatMap(item -> job).blockLast(Await.PATIENCE));
            consumer.start();
            Await.until("the consumer waits", () -> consumer.getState() == Thread.State.TIMED_WAITING);

            transaction.executeWithoutResult(status -> {
                BlockingLocks.of(locks).withLock(key, lock -> deposit());
                switch (form) {
                    case "future" -> job.toFuture();
                    case "sink" -> Mono.fromRunnable(() -> sink.tryEmitNext(1)).block(Await.PATIENCE);
                    default -> context.publishEvent(new Deposited(job));
                }
                Await.until("the job waits or has run", () -> seen.isDone()
                        || locks.inUse().waiting().stream().anyMatch(waiting -> waiting.key().equals(key)));
            });
            sink.tryEmitComplete();

            assertThat(seen).succeedsWithin(Await.PATIENCE).isEqualTo(1);
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void handlesOfAnotherThreadsWorkerDoNotJoin(boolean emitsUnderBlock) {
        Sinks.Many<String> jobs = Sinks.many().unicast().onBackpressureBuffer();
        CompletableFuture<Boolean> joined = new CompletableFuture<>();

        run(locks -> {
            Thread worker = new Thread(() -> joined.complete(jobs.asFlux().take(2).concatMap(job ->
                    locks.acquire(job, locks.defaults().noWait()).flatMap(RedisLock::release).defaultIfEmpty(false))
                    .blockLast(Await.PATIENCE)));
            worker.start();
            Await.until("the worker waits", () -> worker.getState() == Thread.State.TIMED_WAITING);

            transaction.executeWithoutResult(status -> {
                BlockingLocks.of(locks).withLock(key, lock -> deposit());
                if (emitsUnderBlock) {
                    Mono.just(key + ":other").doOnNext(jobs::tryEmitNext).block(Await.PATIENCE);
                } else {
                    jobs.tryEmitNext(key + ":other");
                }
                CompletableFuture.runAsync(() -> jobs.tryEmitNext(key)).join();

                assertThat(joined).succeedsWithin(Await.PATIENCE).isEqualTo(false);
            });
        });
    }

    @Test
    void handlesOfASharedWorkerThatTheTransactionHasStartedDoNotJoin() {
        Sinks.Many<String> jobs = Sinks.many().unicast().onBackpressureBuffer();

        run(locks -> transaction.executeWithoutResult(status -> {
            Flux<Boolean> acquired = jobs.asFlux().startWith(key + ":other").take(2).concatMap(job ->
                    locks.acquire(job, locks.defaults().noWait()).flatMap(RedisLock::release).defaultIfEmpty(false))
                    .cache();
            acquired.blockFirst(Await.PATIENCE);
            BlockingLocks.of(locks).withLock(key, lock -> deposit());

            CompletableFuture.runAsync(() -> jobs.tryEmitNext(key)).join();

            assertThat(acquired.blockLast(Await.PATIENCE)).isFalse();
        }));
    }

    @Test
    void laterHandleThatIsReleasedOnAnotherThreadIsNotKept() {
        run(locks -> transaction.executeWithoutResult(status -> {
            locks.acquireOrFail(key + ":first").flatMap(RedisLock::release).publishOn(Schedulers.parallel())
                    .then(locks.acquireOrFail(key)).flatMap(RedisLock::release).block(Await.PATIENCE);

            assertThat(locks.query(key).block(Await.PATIENCE)).isNull();
        }));
    }

    @Test
    void laterWorkOfABlockedPipelineFailsAsBusyInsteadOfWaitingForTheRows() {
        run(locks -> transaction.executeWithoutResult(status -> {
            BlockingLocks.of(locks).withLock(key, lock -> deposit());
            Mono<Integer> pipeline = locks.withLock(key + ":first", lock -> Mono.delay(Duration.ofMillis(20)))
                    .then(locks.withLockCallable(key, locks.defaults().noWait(), lock -> deposit()));

            assertThatThrownBy(() -> pipeline.block(Await.PATIENCE)).isInstanceOf(LockNotAcquiredException.class);
        }));
    }

    @Test
    void handleThatIsReleasedAfterTheCommitIsNotKept() {
        run(locks -> {
            RedisLock earlier = locks.acquireOrFail(key).block(Await.PATIENCE);
            CompletableFuture<Integer> held = new CompletableFuture<>();

            transaction.executeWithoutResult(status ->
                    TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                        @Override
                        public void afterCommit() {
                            earlier.release().block(Await.PATIENCE);
                            held.complete(locks.holds().size());
                        }
                    }));

            assertThat(held).isCompletedWithValue(0);
        });
    }

    @Test
    void batchStepWithoutResourcesKeepsOnlyWhatItsOwnTransactionsLock() {
        TransactionTemplate step = new TransactionTemplate(new ResourcelessTransactionManager());

        run(locks -> step.executeWithoutResult(tasklet -> {
            balance(); // This binds a connection that commits on its own.
            BlockingLocks.of(locks).withLock(key, lock -> transaction.execute(item -> deposit()));
            assertThat(locks.holds()).isEmpty();

            transaction.executeWithoutResult(item -> {
                BlockingLocks.of(locks).withLock(key, lock -> deposit());
                assertThat(locks.holds()).hasSize(1);
            });
        }));
    }

    private int deposit() {
        return jdbc.update("update account set balance = ?", balance() + 1);
    }

    private int balance() {
        return jdbc.queryForObject("select balance from account", Integer.class);
    }

    private void run(Consumer<ReactiveRedisLocks> test) {
        Contexts.withDefaultDrain(RedisServer.shared()).withBean(DataSourceTransactionManager.class, () -> manager)
                .run(context -> test.accept(context.getBean(ReactiveRedisLocks.class)));
    }

    record Deposited(Mono<?> job) {
    }

    static class Listener {

        @EventListener
        Mono<Void> onDeposit(Deposited event) {
            return event.job().then();
        }
    }

    /** Like Spring Batch's manager of this name, it binds something under itself. */
    @SuppressWarnings("serial")
    private static final class ResourcelessTransactionManager extends AbstractPlatformTransactionManager {

        @Override
        protected Object doGetTransaction() {
            return this;
        }

        @Override
        protected void doBegin(Object transaction, TransactionDefinition definition) {
            TransactionSynchronizationManager.bindResource(this, List.of());
            TransactionSynchronizationManager.bindResource("a file writer's buffer", new StringBuilder());
        }

        @Override
        protected void doCommit(DefaultTransactionStatus status) {
            TransactionSynchronizationManager.unbindResource(this);
            TransactionSynchronizationManager.unbindResource("a file writer's buffer");
        }

        @Override
        protected void doRollback(DefaultTransactionStatus status) {
            doCommit(status);
        }
    }
}
