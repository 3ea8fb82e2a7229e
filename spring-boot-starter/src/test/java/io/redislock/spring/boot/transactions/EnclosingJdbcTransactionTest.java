package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Contexts;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;
import reactor.core.publisher.Mono;

/** A lock that a JDBC transaction around it does not keep is logged once. */
@ExtendWith(OutputCaptureExtension.class)
class EnclosingJdbcTransactionTest {

    private static final String WARNING = "is acquired inside";

    private final TransactionTemplate transaction =
            new TransactionTemplate(new DataSourceTransactionManager(new DriverManagerDataSource("jdbc:h2:mem:")));

    static Stream<Named<Function<ReactiveRedisLocks, Mono<?>>>> calls() {
        return Stream.of(
                Named.of("usingWhen", locks -> RedisLock.usingWhen(locks.acquireOrFail("a"), lock -> Mono.empty())),
                Named.of("withLockCallable", locks -> locks.withLockCallable("a", lock -> "written")),
                Named.of("withLock", locks -> locks.withLock("a", lock -> Mono.empty())),
                Named.of("withLocks", locks -> locks.withLocks(List.of("a", "b"), all -> Mono.empty())));
    }

    @ParameterizedTest
    @MethodSource("calls")
    void lockInsideIsLoggedOnceWithTheSafeForm(Function<ReactiveRedisLocks, Mono<?>> call, CapturedOutput output) {
        transaction.setName("Accounts.deposit");

        run(locks -> transaction.executeWithoutResult(status -> {
            call.apply(locks).block(Await.PATIENCE);
            call.apply(locks).block(Await.PATIENCE);
        }));

        assertThat(FlushedLog.read(output).lines().filter(line -> line.contains(WARNING))).singleElement().asString()
                .contains("WARN", "\"a\"", "Accounts.deposit", "survive a rollback",
                        "BlockingLocks.of(locks).withLock(key, lock -> bean.transactionalMethod())");
    }

    @Test
    void onTheCallingThreadNothingIsLogged(CapturedOutput output) {
        run(locks -> transaction.execute(status -> BlockingLocks.of(locks).withLock("a", lock -> "written")));

        run(locks -> transaction.execute(status ->
                BlockingLocks.of(locks).withLock("a", locks.defaults().permits(2), lock -> "written")));

        assertThat(FlushedLog.read(output)).doesNotContain(WARNING);
    }

    @Test
    void transactionInsideALockOnTheCallingThreadIsNotLoggedEvenIfItReenters(CapturedOutput output) {
        run(locks -> BlockingLocks.of(locks).withLock("a", lock -> transaction.execute(status ->
                BlockingLocks.of(locks).withLock("a", locks.defaults().reentrant(), again -> "written"))));

        assertThat(FlushedLog.read(output)).doesNotContain(WARNING);
    }

    @Test
    void transactionInsideTheLockIsNotLoggedEvenIfItReenters(CapturedOutput output) {
        run(locks -> locks.withLockCallable("a", lock -> transaction.execute(status ->
                locks.withLockCallable("a", locks.defaults().reentrant(), again -> "written").block(Await.PATIENCE)))
                .block(Await.PATIENCE));

        assertThat(FlushedLog.read(output)).doesNotContain(WARNING);
    }

    @Test
    void flightIsLoggedForItsConnectionOnlyBecauseItIsMeantToRunOutside(CapturedOutput output) {
        run(locks -> transaction.execute(status ->
                locks.singleFlight("a", Mono.empty(), lock -> Mono.just("built")).block(Await.PATIENCE)));

        assertThat(FlushedLog.read(output)).doesNotContain(WARNING).containsOnlyOnce("can exhaust the pool");
    }

    @Test
    void lockAfterTheCompletionIsNotLogged(CapturedOutput output) {
        run(locks -> transaction.executeWithoutResult(status ->
                TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {

                    @Override
                    public void afterCompletion(int outcome) { // where a @TransactionalEventListener runs
                        locks.withLockCallable("a", lock -> "written").block(Await.PATIENCE);
                    }
                })));

        assertThat(FlushedLog.read(output)).doesNotContain(WARNING, "afterCompletion threw", "@Async");
    }

    @Test
    void lockOnTheCallingThreadAfterTheCompletionIsLoggedOnceForItsLostWrites(CapturedOutput output) {
        run(locks -> transaction.executeWithoutResult(status ->
                TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {

                    @Override
                    public void afterCompletion(int outcome) {
                        BlockingLocks.of(locks).withLock("a", lock -> "written");
                        BlockingLocks.of(locks).withLock("b", lock -> "written");
                    }
                })));

        assertThat(FlushedLog.read(output)).doesNotContain(WARNING).containsOnlyOnce("make the listener @Async");
    }

    @Test
    void lockInATransactionalMethodWithoutATransactionIsNotLogged(CapturedOutput output) {
        transaction.setPropagationBehavior(TransactionDefinition.PROPAGATION_NOT_SUPPORTED);

        run(locks -> transaction.execute(status -> locks.withLockCallable("a", lock -> "a").block(Await.PATIENCE)));

        assertThat(FlushedLog.read(output)).doesNotContain(WARNING);
    }

    private static void run(Consumer<ReactiveRedisLocks> test) {
        Contexts.on(RedisServer.shared()).withPropertyValues("redislock.key-prefix=" + UUID.randomUUID())
                .run(context -> test.accept(context.getBean(ReactiveRedisLocks.class)));
    }
}
