package io.redislock.reactor.work;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.redislock.LockOptions;
import io.redislock.LockUnavailableException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.StoreLocks;
import io.redislock.reactor.support.FaultyLockStore;
import io.redislock.reactor.support.VirtualLocks;
import io.redislock.test.internal.ReactorClock;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** A stranger's signal that arises on the thread of a blocking function gives it none of that function's rights. */
class ThreadIdentityTest {

    private static final LockOptions JOIN = LockOptions.defaults().reentrant().noWait();
    private static final Duration MINUTE = Duration.ofMinutes(1);

    private final VirtualLocks virtual = new VirtualLocks();
    private final ReactiveRedisLocks locks = virtual.configured(builder -> builder.drainTimeout(MINUTE));
    private final RedisLock stock = locks.acquire("stock").block();

    @AfterEach
    void close() {
        virtual.close();
    }

    @Test
    void grantOfAStrangerDoesNotJoin() {
        assertDoesNotJoinAfter(locks.acquire("stock"), () -> stock.release().subscribe());
    }

    @Test
    void endOfALockThatAStrangerWatchesDoesNotJoin() {
        assertDoesNotJoinAfter(stock.lost(), () -> stock.release().subscribe());
    }

    @Test
    void extensionOfAStrangerDoesNotJoin() {
        virtual.store.latency(Duration.ofMillis(1));

        assertDoesNotJoinAfter(stock.extend(MINUTE).repeat(3).then(), () -> stock.release().subscribe());
    }

    @Test
    void resultOfAStrangersWorkDoesNotJoin() {
        Sinks.One<String> work = Sinks.one();

        assertDoesNotJoinAfter(locks.withLock("other", lock -> work.asMono()), () -> work.tryEmitValue("done"));
    }

    @Test
    void closingThatAStrangerAwaitsDoesNotJoin() {
        ReactorClock clock = new ReactorClock();
        ReactiveRedisLocks others =
                StoreLocks.on(new FaultyLockStore(clock), clock, builder -> builder.drainTimeout(MINUTE));
        RedisLock last = others.acquire("last").block();

        assertDoesNotJoinAfter(others.close(), () -> last.release().subscribe());
    }

    @Test
    void strangerIsNotTakenForRunningWorkInADrain() {
        CompletableFuture<?> stranger =
                locks.acquire("stock").onErrorResume(closed -> locks.acquire("free")).toFuture();

        locks.withLockCallable("order", lock -> locks.close().subscribe()).subscribe();

        assertThatThrownBy(() -> stranger.getNow(null)).hasCauseInstanceOf(LockUnavailableException.class);
    }

    @Test
    void functionStillJoinsAfterItsOwnSignalsAndThoseOfStrangers() {
        locks.acquire("stock").subscribe();
        Mono<String> joined = locks.withLock("order", JOIN, lock -> Mono.just("joined"));

        assertThat(locks.withLockCallable("order", lock -> stock.release().then(joined).then(joined).block())
                .toFuture()).isCompletedWithValue("joined");
    }

    private void assertDoesNotJoinAfter(Mono<?> signal, Runnable cause) {
        CompletableFuture<Boolean> joined = signal.then(locks.acquire("order", JOIN)).hasElement().toFuture();

        locks.withLockCallable("order", JOIN.holdAtLeast(MINUTE), lock -> {
            cause.run();
            return null;
        }).subscribe();
        virtual.pass(Duration.ofSeconds(1));

        assertThat(joined).isCompletedWithValue(false);
    }
}
