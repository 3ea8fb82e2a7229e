package io.redislock.test;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockLostException;
import io.redislock.reactor.RedisLock;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.stream.Stream;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.reactivestreams.Publisher;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/** In real time, a loss that the test causes has cancelled the work when the test's next line runs. */
class ImmediateLossTest {

    private static final String KEY = "key";

    private final InMemoryLocks locks = new InMemoryLocks();
    private final Sinks.Empty<Void> nextStep = Sinks.empty();
    private final List<Thread> cancelledOn = new CopyOnWriteArrayList<>();
    private final List<String> written = new CopyOnWriteArrayList<>();
    private final Mono<Boolean> work = nextStep.asMono()
            .then(Mono.fromSupplier(() -> written.add("late write")))
            .doOnCancel(() -> cancelledOn.add(Thread.currentThread()));

    private interface Call extends BiFunction<InMemoryLocks, Mono<Boolean>, Publisher<?>> {
    }

    private interface Loss extends BiConsumer<InMemoryLocks, String> {
    }

    static Stream<Arguments> callsAndLosses() {
        List<Named<Loss>> losses = List.of(
                Named.of("lose", InMemoryLocks::lose),
                Named.of("makeBusy", InMemoryLocks::makeBusy),
                Named.of("reset", (locks, key) -> locks.reset()),
                Named.of("lose after an outage", (locks, key) -> {
                    locks.makeUnavailable();
                    locks.makeAvailable();
                    locks.lose(key);
                }),
                Named.of("the end of an outage with a loss", (locks, key) -> {
                    locks.makeUnavailable();
                    locks.lose(key);
                    locks.makeAvailable();
                }));
        return Stream.<Named<Call>>of(
                Named.of("withLock", (locks, work) -> locks.withLock(KEY, lock -> work)),
                Named.of("finishOnCancel",
                        (locks, work) -> locks.withLock(KEY, locks.defaults().finishOnCancel(), lock -> work)),
                Named.of("readLock", (locks, work) -> locks.withLock(KEY, locks.defaults().readLock(), lock -> work)),
                Named.of("withLockMany", (locks, work) -> locks.withLockMany(KEY, lock -> work.flux())),
                Named.of("withLocks", (locks, work) -> locks.withLocks(List.of("first", KEY), all -> work)),
                Named.of("nested", (locks, work) -> locks.withLock(KEY,
                        outer -> locks.withLock("inner", locks.defaults().finishOnCancel(), inner -> work))),
                Named.of("usingWhen", (locks, work) -> RedisLock.usingWhen(locks.acquireOrFail(KEY), lock -> work)),
                Named.of("singleFlight", (locks, work) -> locks.singleFlight(KEY, Mono.empty(), lock -> work)))
                .flatMap(call -> losses.stream().map(loss -> Arguments.of(call, loss)));
    }

    @ParameterizedTest
    @MethodSource("callsAndLosses")
    void workTakesNoStepAfterTheLoss(Call call, Loss loss) {
        CompletableFuture<?> result = Flux.from(call.apply(locks, work)).then().toFuture();

        loss.accept(locks, KEY);
        nextStep.tryEmitEmpty();

        assertThat(cancelledOn).containsExactly(Thread.currentThread());
        assertThat(written).isEmpty();
        assertThat(result).failsWithin(Duration.ofSeconds(30)).withThrowableThat()
                .withCauseInstanceOf(LockLostException.class);
    }

    @Test
    void everyHolderOfASharedKeyIsCancelled() {
        Flux.range(0, 20).flatMapDelayError(holder -> locks.withLock(KEY, locks.defaults().permits(20), lock -> work),
                20, 1).onErrorComplete().subscribe();

        locks.lose(KEY);

        assertThat(cancelledOn).hasSize(20).containsOnly(Thread.currentThread());
    }

    @Test
    void leaderIsCancelled() {
        Disposable candidate = locks.whileLeader(KEY, lock -> work).subscribe();

        locks.makeBusy(KEY);

        assertThat(cancelledOn).containsExactly(Thread.currentThread());
        candidate.dispose();
    }

    @Test
    void cancelHandlerCanLoseAnotherLock() {
        locks.withLock("other", lock -> work).onErrorComplete().subscribe();
        Mono<Void> losingTheOther = Mono.<Void>never().doOnCancel(() -> {
            locks.lose("other");
            nextStep.tryEmitEmpty();
        });
        locks.withLock(KEY, lock -> losingTheOther).onErrorComplete().subscribe();

        locks.lose(KEY);

        assertThat(cancelledOn).containsExactly(Thread.currentThread());
        assertThat(written).isEmpty();
    }
}
