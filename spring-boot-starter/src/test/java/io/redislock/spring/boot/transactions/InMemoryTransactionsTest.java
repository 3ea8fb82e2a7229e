package io.redislock.spring.boot.transactions;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.support.FlushedLog;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.transaction.NoTransactionException;
import org.springframework.transaction.reactive.TransactionContextManager;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** Transactions do the same with {@code redislock.in-memory} as on Redis. */
@ExtendWith(OutputCaptureExtension.class)
class InMemoryTransactionsTest extends TransactionFixture {

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void noLockInsideATransactionIsWarnedOf(boolean inMemory, CapturedOutput log) {
        run(inMemory, (locks, accounts) -> {
            accounts.lockedTransaction(accounts.reentrant(KEY, work)).block(PATIENCE);
            accounts.required(locks.withLock("item", lock -> Mono.empty())).block(PATIENCE);
            accounts.required(locks.withLock("pool", locks.defaults().permits(2), lock -> Mono.empty()))
                    .block(PATIENCE);

            assertThat(FlushedLog.read(log)).doesNotContain("is acquired inside");
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void flightRunsOutsideItsCallersTransaction(boolean inMemory, CapturedOutput log) {
        run(inMemory, (locks, accounts) -> {
            Mono<String> flight = locks.singleFlight("report", Mono.empty(), lock -> TransactionContextManager
                    .currentContext().thenReturn("inside").onErrorReturn(NoTransactionException.class, "outside"));

            assertThat(accounts.required(flight).block(PATIENCE)).isEqualTo("outside");
            assertThat(FlushedLog.read(log)).containsOnlyOnce("has missed inside").doesNotContain("is acquired inside");
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void rollbackWaitsForFinishingWork(boolean inMemory) {
        run(inMemory, (locks, accounts) -> {
            Sinks.One<String> timeout = Sinks.one();
            steps.pause("work");
            CompletableFuture<Void> call = accounts.required(locks
                    .withLock("item", locks.defaults().finishOnCancel(), lock -> work)
                    .timeout(timeout.asMono(), Mono.error(new IllegalStateException("too slow")))).toFuture();
            steps.awaitStart("work");

            timeout.tryEmitValue("now");
            steps.resume("work");

            assertThat(call).failsWithin(PATIENCE).withThrowableThat().withMessageContaining("too slow");
            assertThat(steps.history().replace(" release", "")).isEqualTo("begin work rollback");
        });
    }

    private void run(boolean inMemory, BiConsumer<ReactiveRedisLocks, Accounts> test) {
        runner().withPropertyValues("redislock.in-memory=" + inMemory).run(context ->
                test.accept(context.getBean(ReactiveRedisLocks.class), context.getBean(Accounts.class)));
    }
}
