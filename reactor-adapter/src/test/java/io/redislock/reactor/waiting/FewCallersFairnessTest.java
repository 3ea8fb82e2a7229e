package io.redislock.reactor.waiting;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/**
 * Callers that want a lock again right after they had it, few on each side. Two instances of locks compete as two
 * processes do. With many callers on each side: {@link ProcessFairnessTest}.
 */
@Tag("slow")
class FewCallersFairnessTest {

    private static final Duration WORK = Duration.ofMillis(5);
    private static final Duration AWAY = Duration.ofMillis(1);
    private static final LockOptions PATIENT = LocksFixture.PATIENT.waitAtMost(Duration.ofMinutes(1));
    /** What both sides are to have of the first {@link #MOST} grants. A side that was starved had less than 1 %. */
    private static final int ENOUGH = 50;
    private static final int MOST = 6 * ENOUGH;

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onTheSharedServer();

    @ParameterizedTest(name = "{0} and {1}")
    @CsvSource({"2, 1", "2, 2"})
    void eachSideHasItsTurn(int callersHere, int callersThere) {
        String key = FIXTURE.freshKey();
        AtomicInteger here = new AtomicInteger();
        AtomicInteger there = new AtomicInteger();
        BooleanSupplier isOpen = () ->
                Math.min(here.get(), there.get()) < ENOUGH && here.get() + there.get() < MOST;

        Flux.merge(contend(FIXTURE.locks(), key, callersHere, isOpen, here),
                contend(FIXTURE.locks(builder -> builder), key, callersThere, isOpen, there)).blockLast();

        System.out.printf("%d callers: %d grants; %d callers: %d grants%n", callersHere, here.get(), callersThere,
                there.get());
        assertThat(List.of(here.get(), there.get())).allMatch(grants -> grants >= ENOUGH);
    }

    private static Flux<Void> contend(ReactiveRedisLocks locks, String key, int callers, BooleanSupplier isOpen,
            AtomicInteger grants) {
        return Flux.merge(IntStream.range(0, callers)
                .mapToObj(caller -> Mono.defer(() -> locks.withLock(key, PATIENT, lock -> Mono.delay(WORK)
                                        .doOnNext(done -> grants.incrementAndGet()))
                                .then(Mono.delay(AWAY)))
                        .repeat(isOpen)
                        .then())
                .toList());
    }
}
