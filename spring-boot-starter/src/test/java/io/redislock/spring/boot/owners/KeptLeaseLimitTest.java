package io.redislock.spring.boot.owners;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.r2dbc.spi.ConnectionFactories;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.reactor.BlockingLocks;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Contexts;
import io.redislock.testsupport.Await;
import java.lang.ref.WeakReference;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.r2dbc.connection.R2dbcTransactionManager;
import org.springframework.transaction.reactive.TransactionSynchronization;
import org.springframework.transaction.reactive.TransactionSynchronizationManager;
import org.springframework.transaction.reactive.TransactionalOperator;
import org.springframework.transaction.support.DefaultTransactionDefinition;
import org.springframework.transaction.support.TransactionTemplate;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.test.scheduler.VirtualTimeScheduler;

/** How long a transaction keeps a lease, on virtual time. H2 answers on the calling thread. */
class KeptLeaseLimitTest {

    enum Kind { JDBC, R2DBC }

    private static final Duration MINUTE = Duration.ofMinutes(1);
    private static final Duration TWO_HOURS = Duration.ofHours(2);
    private static final LockOptions FIVE_HOURS = LockOptions.defaults().autoRenew(Duration.ofHours(5));

    private final DefaultTransactionDefinition definition = new DefaultTransactionDefinition();
    private final VirtualTimeScheduler time = VirtualTimeScheduler.create();
    private ReactiveRedisLocks locks;

    @AfterEach
    void resetTime() {
        VirtualTimeScheduler.reset();
    }

    @ParameterizedTest
    @EnumSource
    void transactionThatHangsLosesItsKeyAfterAnHourAndCannotCommit(Kind kind) {
        definition.setTimeout(1);

        run(() -> assertLost(transaction(kind, lock("a", locks.defaults().autoRenew(MINUTE)),
                pass(Duration.ofMinutes(59)), expectHeld(true), pass(MINUTE.multipliedBy(2)), expectHeld(false))));
    }

    @ParameterizedTest
    @EnumSource
    void furtherCallsDoNotMoveTheLimit(Kind kind) {
        run(() -> assertLost(transaction(kind, lock("a", locks.defaults()), pass(Duration.ofMinutes(40)),
                lock("a", locks.defaults()), pass(Duration.ofMinutes(21)), expectHeld(false))));
    }

    @Test
    void commitWithoutAnAnswerLosesItsKey() {
        Sinks.Empty<Void> answer = Sinks.empty();
        Mono<?> hang = TransactionSynchronizationManager.forCurrentTransaction().doOnNext(current ->
                current.registerSynchronization(new TransactionSynchronization() {
                    @Override
                    public Mono<Void> beforeCompletion() {
                        return answer.asMono();
                    }
                }));

        run(() -> {
            transaction(Kind.R2DBC, lock("a", locks.defaults()), hang).subscribe();

            pass(Duration.ofMinutes(59)).then(expectHeld(true)).then(pass(MINUTE.multipliedBy(2)))
                    .then(expectHeld(false)).doFinally(end -> answer.tryEmitEmpty()).block();
        });
    }

    @ParameterizedTest
    @EnumSource
    void declaredTimeoutRaisesTheLimit(Kind kind) {
        definition.setTimeout((int) Duration.ofHours(4).toSeconds());

        run(() -> assertCommitsAfterTwoHoursButNotSix(hold -> transaction(kind, lock("a", locks.defaults()), hold)));
    }

    @ParameterizedTest
    @EnumSource
    void lockAroundTheTransactionRaisesTheLimit(Kind kind) {
        run(() -> assertThatCode(() -> around(kind, transaction(kind, lock("a", locks.defaults()), pass(TWO_HOURS))))
                .doesNotThrowAnyException());
    }

    @ParameterizedTest
    @EnumSource
    void callForAnotherKeyRaisesTheLimit(Kind kind) {
        run(() -> assertCommitsAfterTwoHoursButNotSix(hold ->
                transaction(kind, lock("a", locks.defaults()), lock("b", FIVE_HOURS), hold)));
    }

    @Test
    void leaderAroundTheTransactionDoesNot() {
        Supplier<Mono<?>> hanging = () -> transaction(Kind.R2DBC, lock("a", locks.defaults()), Mono.never());

        run(() -> {
            Disposable leader = locks.whileLeader("leader", lock -> hanging.get()).subscribe();

            expectHeld(true).then(pass(Duration.ofMinutes(61))).then(expectHeld(false)).block();
            leader.dispose();
        });
    }

    @ParameterizedTest
    @EnumSource
    void timeThatAHandleWasExtendedForDoesNotCount(Kind kind) {
        Supplier<Mono<?>> extended = () -> locks.acquireOrFail("b").flatMap(handle -> handle.extend(MINUTE)
                .then(pass(MINUTE.dividedBy(2))).repeat(239).then(handle.release()));

        run(() -> {
            transaction(kind, lock("a", locks.defaults()), extended.get(), pass(MINUTE)).block();

            assertLost(transaction(kind, lock("a", locks.defaults()), extended.get(), pass(Duration.ofMinutes(62))));
        });
    }

    @ParameterizedTest
    @EnumSource
    void laterCallKeepsItsOwnShorterLimit(Kind kind) {
        run(() -> assertLost(transaction(kind, lock("a", FIVE_HOURS), locks
                .acquireOrFail("a", locks.defaults().autoRenew(MINUTE))
                .flatMap(handle -> pass(MINUTE.multipliedBy(2)).then(expectHeld(false)).then(handle.release())))));
    }

    @ParameterizedTest
    @CsvSource({"JDBC, false", "JDBC, true", "R2DBC, false", "R2DBC, true"})
    void bareHandleIsRenewedUnlessItsCallNamesAnExpiry(Kind kind, boolean joinsKeptLease) {
        run(() -> {
            LockOptions named = locks.defaults().expiry(MINUTE);
            Mono<?> earlier = joinsKeptLease ? lock("a", named) : Mono.empty();

            transaction(kind, earlier, hold(locks.defaults(), Duration.ofMinutes(59)), expectHeld(true)).block();

            assertThatThrownBy(transaction(kind, earlier, hold(named, MINUTE.multipliedBy(2)))::block)
                    .isInstanceOf(LockLostException.class).hasMessageContaining("EXPIRED");
        });
    }

    @ParameterizedTest
    @EnumSource
    void bareReaderStaysRenewedAfterAnotherHasJoined(Kind kind) {
        run(() -> transaction(kind, locks.acquireOrFail("a", locks.defaults().readLock()).flatMap(first ->
                pass(MINUTE).then(lock("a", locks.defaults().readLock())).then(pass(MINUTE.multipliedBy(5)))
                        .then(first.release()).doOnNext(held -> assertThat(held).isTrue()))).block());
    }

    @ParameterizedTest
    @CsvSource({"JDBC, false", "JDBC, true", "R2DBC, false", "R2DBC, true"})
    void bareHandleThatOutlivesItsTransactionGetsItsHour(Kind kind, boolean joinsKeptLease) {
        run(() -> {
            AtomicReference<RedisLock> handle = new AtomicReference<>();
            transaction(kind, joinsKeptLease ? lock("a", locks.defaults()) : Mono.empty(),
                    locks.acquireOrFail("a").doOnNext(handle::set)).block();

            pass(Duration.ofMinutes(59)).then(expectHeld(true)).then(pass(MINUTE.multipliedBy(2)))
                    .then(expectHeld(false)).block();
            assertThat(handle.get().loss()).isPresent();
        });
    }

    @Test
    @Tag("slow")
    void keyOfABareHandleThatIsCollectedAfterItsTransactionIsLeftToExpire() {
        run(() -> {
            AtomicReference<WeakReference<RedisLock>> handle = new AtomicReference<>();
            transaction(Kind.JDBC, lock("a", locks.defaults()),
                    locks.acquireOrFail("a").doOnNext(lock -> handle.set(new WeakReference<>(lock)))).block();
            Await.until("the handle is collected", () -> {
                System.gc();
                return handle.get().refersTo(null);
            });

            pass(Duration.ofSeconds(29)).then(expectHeld(true)).then(pass(Duration.ofSeconds(2)))
                    .then(expectHeld(false)).block();
        });
    }

    private Mono<?> hold(LockOptions options, Duration duration) {
        return locks.acquireOrFail("a", options).flatMap(handle -> pass(duration).then(handle.release()));
    }

    private void assertCommitsAfterTwoHoursButNotSix(Function<Mono<?>, Mono<?>> transaction) {
        transaction.apply(pass(TWO_HOURS).then(expectHeld(true))).block();

        assertLost(transaction.apply(pass(Duration.ofHours(6))));
    }

    private static void assertLost(Mono<?> transaction) {
        assertThatThrownBy(transaction::block).isInstanceOfSatisfying(LockLostException.class,
                lost -> assertThat(lost).hasMessageContaining("MAX_HOLD_REACHED"));
    }

    private void around(Kind kind, Mono<?> transaction) {
        if (kind == Kind.JDBC) {
            BlockingLocks.of(locks).withLock("job", FIVE_HOURS, lock -> transaction.block());
        } else {
            locks.withLock("job", FIVE_HOURS, lock -> transaction).block();
        }
    }

    private Mono<?> transaction(Kind kind, Mono<?>... steps) {
        if (kind == Kind.R2DBC) {
            return TransactionalOperator.create(
                    new R2dbcTransactionManager(ConnectionFactories.get("r2dbc:h2:mem:///limit")), definition)
                    .transactional(Flux.fromArray(steps).concatMap(step -> step, 0).then());
        }
        return Mono.fromRunnable(() -> new TransactionTemplate(
                new DataSourceTransactionManager(new DriverManagerDataSource("jdbc:h2:mem:")), definition)
                .executeWithoutResult(status -> Stream.of(steps).forEach(Mono::block)));
    }

    /** Both kinds of transaction keep the lease of a handle. */
    private Mono<?> lock(String key, LockOptions options) {
        return locks.acquireOrFail(key, options.aroundWork()).flatMap(RedisLock::release);
    }

    private Mono<?> pass(Duration duration) {
        return Mono.fromRunnable(() -> time.advanceTimeBy(duration));
    }

    private Mono<?> expectHeld(boolean held) {
        return locks.query("a").hasElement().doOnNext(found -> assertThat(found).as("held").isEqualTo(held));
    }

    private void run(Runnable test) {
        Contexts.runner().withPropertyValues("redislock.in-memory=true").run(context -> {
            locks = context.getBean(ReactiveRedisLocks.class);
            VirtualTimeScheduler.set(time);
            test.run();
        });
    }
}
