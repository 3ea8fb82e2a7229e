package io.redislock.reactor.waiting;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.SetArgs;
import io.lettuce.core.protocol.ProtocolVersion;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LongWait;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Rounds;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

import static org.assertj.core.api.Assertions.assertThat;

/**
 * No wake-up is lost, whatever happens at the same moment: on schedules of an hour, one lost would leave a caller
 * waiting for a lock that is free.
 */
@Tag("slow")
class WakeUpRaceTest {

    private static final int CALLERS = Rounds.of(20_000);

    @RegisterExtension
    static final LocksFixture FIXTURE = LocksFixture.onAServerOfItsOwn();

    private final ReactiveRedisLocks locks = FIXTURE.locks();
    private final String key = FIXTURE.freshKey();
    private final List<String> keys = List.of(key, FIXTURE.freshKey());
    private final List<AtomicInteger> holders = List.of(new AtomicInteger(), new AtomicInteger());
    private final AtomicInteger overlaps = new AtomicInteger();
    private final AtomicInteger served = new AtomicInteger();

    /** The first attempt may find the key, or not, or be under way when the news comes. */
    @Test
    void keyThatIsDeletedAtAnyMomentOfAFirstAttemptIsHad() {
        for (int round = 0; round < Rounds.of(5000); round++) {
            FIXTURE.put(key, "foreign", LongWait.HOUR);
            LongWait wait = LongWait.begin(locks, key);
            LockSupport.parkNanos(random(Duration.ofMillis(1)));
            FIXTURE.redis().del(key);
            wait.endWithALock();
        }
    }

    /** Again and again it is another's by the time the waiter looks. */
    @Test
    void keyThatChangesHandsFastIsHadInTheEnd() {
        for (int round = 0; round < Rounds.of(500); round++) {
            FIXTURE.put(key, "foreign", LongWait.HOUR);
            LongWait wait = LongWait.begin(locks, key);
            for (int owner = 0; owner < 10 && !wait.isOver(); owner++) {
                FIXTURE.redis().del(key);
                FIXTURE.redis().set(key, "foreign-" + owner, SetArgs.Builder.nx());
                LockSupport.parkNanos(random(Duration.ofMillis(2)));
            }
            if (!wait.isOver()) {
                String owner = FIXTURE.redis().get(key);
                if (owner != null && owner.startsWith("foreign")) {
                    FIXTURE.redis().del(key);
                }
            }
            wait.endWithALock();
        }
    }

    /** It may leave before the news, with its attempt under way, or with the lock just had. */
    @Test
    void nextOneIsWokenWhenTheFirstLeavesAtTheSameMoment() {
        for (int round = 0; round < Rounds.of(3000); round++) {
            FIXTURE.put(key, "foreign", LongWait.HOUR);
            LongWait first = LongWait.begin(locks, key);
            LongWait second = LongWait.parked(locks, key);
            boolean leavesFirst = round % 2 == 0;
            if (leavesFirst) {
                first.giveUp();
            }
            FIXTURE.reactiveRedis().del(key).subscribe();
            LockSupport.parkNanos(random(Duration.ofMillis(4)));
            if (!leavesFirst && !first.giveUp()) {
                first.endWithALock();
            }
            second.endWithALock();
        }
    }

    @ParameterizedTest(name = "{0} processes, {1} at once")
    @CsvSource({"1, 32", "2, 32", "3, 1000"})
    void everyCallerIsServed(int processes, int atOnce) {
        contend(Stream.generate(() -> FIXTURE.locks(builder -> builder)).limit(processes).toList(), atOnce,
                call -> call);

        assertThat(served).hasValue(CALLERS);
    }

    /** Only the releases of the process itself tell of a change. */
    @Test
    void everyCallerOfOneProcessIsServedWithoutTracking() {
        ReactiveRedisLocks resp2 = FIXTURE.locks(FIXTURE.client(FIXTURE.server().uri(),
                ClientOptions.builder().protocolVersion(ProtocolVersion.RESP2).build()), builder -> builder);

        contend(List.of(resp2), 1000, call -> call);

        assertThat(served).hasValue(CALLERS);
    }

    @Test
    void everyCallerWhoStaysIsServedWhileOthersGiveUp() {
        AtomicInteger stayed = new AtomicInteger();
        contend(List.of(locks, FIXTURE.locks(builder -> builder)), 32, call -> ThreadLocalRandom.current().nextBoolean()
                ? call.doOnSuccess(done -> stayed.incrementAndGet())
                : call.timeout(Mono.delay(Duration.ofNanos(random(Duration.ofMillis(4)))))
                        .onErrorResume(TimeoutException.class, timeout -> Mono.empty()));

        assertThat(stayed).hasPositiveValue();
        assertThat(served).hasValueBetween(stayed.get(), CALLERS);
        Await.until("the keys are free", () -> keys.stream().noneMatch(FIXTURE::exists));
    }

    /** All callers want one of two keys, and have it one at a time. */
    private void contend(List<ReactiveRedisLocks> processes, int atOnce, UnaryOperator<Mono<Integer>> caller) {
        Flux.range(0, CALLERS)
                .flatMap(each -> caller.apply(call(processes.get(each % processes.size()), each))
                        .subscribeOn(Schedulers.parallel()), atOnce)
                .blockLast(Duration.ofMinutes(4));

        assertThat(overlaps).as("two holders at once").hasValue(0);
    }

    /** Works for a moment, or for a millisecond. It is over before its end is passed on, and with it the release. */
    private Mono<Integer> call(ReactiveRedisLocks process, int caller) {
        int either = caller / 3 % keys.size();
        return process.withLock(keys.get(either), LongWait.SCHEDULE, lock -> Mono.defer(() -> {
            if (holders.get(either).incrementAndGet() != 1) {
                overlaps.incrementAndGet();
            }
            AtomicBoolean over = new AtomicBoolean();
            Runnable end = () -> holders.get(either).addAndGet(over.getAndSet(true) ? 0 : -1);
            served.incrementAndGet();
            Mono<Integer> work = Mono.just(caller);
            return (caller % 10 == 0 ? work.delayElement(Duration.ofMillis(1)) : work)
                    .doOnTerminate(end).doOnCancel(end);
        }));
    }

    private static long random(Duration most) {
        return ThreadLocalRandom.current().nextLong(most.toNanos());
    }
}
