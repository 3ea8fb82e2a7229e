package io.redislock.reactor.work;

import io.redislock.LockLostException;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.VirtualLocks;
import io.redislock.testsupport.Await;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.core.scheduler.Schedulers;
import reactor.test.StepVerifier;

import static org.assertj.core.api.Assertions.assertThat;

/** Work that runs on the stack of the thread that subscribes to it, or requests from it. */
class SynchronousWorkTest {

    private final VirtualLocks virtual = new VirtualLocks();
    private final ReactiveRedisLocks locks = virtual.locks;

    @AfterEach
    void close() {
        virtual.close();
    }

    @Test
    void cancelStopsASynchronousSource() {
        AtomicInteger effects = new AtomicInteger();

        locks.withLockMany("k", lock -> Flux.range(1, 1000).doOnNext(i -> effects.incrementAndGet())).next().block();

        assertThat(effects).hasValue(1);
        assertThat(locks.query("k").block()).isNull();
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1})
    void lockIsHeldUntilTheCancelledWorkReturns(int initialDemand) {
        AtomicBoolean held = new AtomicBoolean();
        Flux<Object> first = locks.withLockMany("k", lock -> Flux.generate(sink -> {
            sink.next(1);
            held.set(lock.isAcquired());
        })).take(1);

        StepVerifier.create(first, initialDemand).thenRequest(1).expectNext(1).verifyComplete();

        assertThat(held).isTrue();
        assertThat(locks.query("k").block()).isNull();
    }

    static Stream<Error> fatalErrors() {
        return Stream.of(new ExceptionInInitializerError(), new StackOverflowError());
    }

    @ParameterizedTest
    @MethodSource("fatalErrors")
    void fatalErrorFailsTheCallAndReleases(Error fatal) {
        Function<RedisLock, Mono<Object>> throwing = lock -> {
            throw fatal;
        };
        Function<RedisLock, Mono<Object>> callable = lock -> Mono.fromCallable(() -> throwing.apply(lock));

        for (Publisher<?> call : List.of(locks.withLock("k", throwing), locks.withLock("k", callable),
                locks.withLockMany("k", throwing), locks.withLockMany("k", callable))) {
            StepVerifier.create(call, 0).thenRequest(1).expectErrorMatches(fatal::equals).verify(Await.PATIENCE);
            assertThat(locks.query("k").block()).isNull();
        }
    }

    @Test
    void errorCausedByTheCancelDoesNotHideTheLoss() {
        Sinks.One<String> result = Sinks.one();
        Mono<String> work = result.asMono().doOnCancel(() -> result.tryEmitError(new InterruptedException()));

        StepVerifier.create(locks.withLock("k", locks.defaults().noRenewal(), lock -> work))
                .then(() -> virtual.pass(Duration.ofMinutes(1)))
                .verifyError(LockLostException.class);
    }

    @Test
    void leaseIsRenewedWhileTheWorkWaitsForAThread() {
        Queue<Runnable> backlog = new ArrayDeque<>();
        CompletableFuture<String> result = virtual.locksOn(Schedulers.fromExecutor(backlog::add))
                .withLock("k", lock -> Mono.just("done")).toFuture();

        virtual.pass(Duration.ofMinutes(5));
        while (!backlog.isEmpty()) {
            backlog.remove().run();
        }

        assertThat(result).isCompletedWithValue("done");
    }
}
