package io.redislock.reactor.waiting;

import io.lettuce.core.ClientOptions;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.FaultProxy;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

import static org.assertj.core.api.Assertions.assertThat;

/** The order between processes. Each instance of locks stands for one. */
class ProcessQueueTest {

    @RegisterExtension
    static final LocksFixture REDIS = LocksFixture.onAServerOfItsOwn();

    private static final LockOptions WAITING = LocksFixture.PATIENT.waitAtMost(Duration.ofMinutes(5));

    private final String key = REDIS.freshKey() + ":k";
    private final String tail = key + ":redislock-queue-7f3a9c51e2d84b60:tail";
    private final List<Integer> order = new CopyOnWriteArrayList<>();

    @BeforeEach
    void hold() {
        REDIS.put(key, "other", Duration.ofHours(1));
    }

    @Test
    void processesAreServedInOrderAndLeaveNoKey() {
        IntStream.range(0, 8).forEach(this::join);

        assertServed(0, 1, 2, 3, 4, 5, 6, 7);
        Await.until("no key is left", () -> REDIS.keys(key + "*").isEmpty());
    }

    @Test
    @Tag("slow")
    void orderSurvivesThoseThatGiveUp() {
        List<Disposable> calls = IntStream.range(0, 7).mapToObj(this::join).toList();
        String last = REDIS.redis().get(tail);

        Stream.of(0, 2, 3, 6).map(calls::get).forEach(Disposable::dispose);
        Await.until("the last node has expired", () -> !REDIS.exists(tail.replace("tail", last)));
        join(7);

        assertServed(1, 4, 5, 7);
    }

    @Test
    void queueHasATailWhileTheLastGivesUp() {
        join(0);
        String first = REDIS.redis().get(tail);
        FaultProxy proxy = REDIS.proxy();
        Disposable call = join(1, REDIS.locks(REDIS.client(proxy.uri(), ClientOptions.create()), same -> same),
                WAITING);
        String last = REDIS.redis().get(tail);
        proxy.delayReplies(Duration.ofHours(1));

        call.dispose();

        Await.until("it has left the tail", () -> !Objects.equals(last, REDIS.redis().get(tail)));
        assertThat(REDIS.redis().get(tail)).isEqualTo(first);
        join(2);
        assertServed(0, 2);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void deadPredecessorIsSkipped() {
        queueBehind("waiting", Duration.ofSeconds(1));
        join(0);

        assertServed(0);
    }

    @Test
    void cycleInTheQueueIsSkipped() {
        queueBehind("ahead", Duration.ofHours(1));
        join(0);

        assertServed(0);
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    void lastAttemptIsSentBehindAnyPredecessor() {
        queueBehind("waiting", Duration.ofHours(1));
        join(0, REDIS.locks(same -> same), WAITING.waitAtMost(Duration.ofSeconds(2)));

        assertServed(0);
    }

    @Test
    void rejectedQueueCommandFailsNoCall() {
        REDIS.redis().lpush(tail, "wrong type");
        call(0, REDIS.locks(same -> same), WAITING);
        Await.until("it has tried to join", () -> REDIS.keys(key + "*").size() == 3);

        assertServed(0);
    }

    @Test
    void freeLockAndNoWaitDoNotJoin() {
        assertThat(REDIS.locks().acquire(key, WAITING.noWait()).blockOptional()).isEmpty();
        REDIS.locks().withLock(key + "free", Mono::just).repeat(100).blockLast();

        assertThat(REDIS.keys(key + "*")).containsExactly(key);
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 8})
    @Tag("slow")
    @Tag("versions")
    void processThatNeverWaitedLetsADistantOneIn(int callers) {
        REDIS.redis().del(key);
        FaultProxy proxy = REDIS.proxy();
        ReactiveRedisLocks distant = REDIS.locks(REDIS.client(proxy.uri(), ClientOptions.create()), same -> same);
        proxy.delayRequests(Duration.ofMillis(30));
        ReactiveRedisLocks near = REDIS.locks(same -> same);
        Flux<Long> loops = Flux.range(0, callers)
                .flatMap(i -> near.withLock(key, WAITING, lock -> Mono.delay(Duration.ofMillis(100))).repeat());

        long overtakers = loops.takeUntilOther(distant.withLock(key, WAITING, Mono::just)
                .delaySubscription(Duration.ofMillis(50))).take(30).count().block(Await.PATIENCE);

        assertThat(overtakers).isLessThan(30);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void processThatNobodyWaitsForAnyMoreRegainsAPlace(boolean ownNodeExpired) {
        join(0);
        // It was frozen for a while, or the process behind it has died.
        REDIS.redis().del(ownNodeExpired ? tail.replace("tail", REDIS.redis().get(tail)) : tail, tail);

        loseRacesUntilTheTailChanges();

        join(1);
        assertServed(0, 1);
    }

    @Test
    @Tag("slow")
    void firstThatLosesRacesKeepsItsPosition() {
        IntStream.range(0, 3).forEach(this::join);

        loseRacesUntilTheTailChanges();

        join(3);
        assertServed(0, 1, 2, 3);
        Await.until("no key is left", () -> REDIS.keys(key + "*").isEmpty());
    }

    private void loseRacesUntilTheTailChanges() {
        String before = REDIS.redis().get(tail);
        Await.until("it has joined again", () -> {
            REDIS.put(key, "the next holder", Duration.ofHours(1));
            return !Objects.equals(before, REDIS.redis().get(tail));
        });
    }

    private void queueBehind(String node, Duration life) {
        REDIS.put(tail, "ahead", life);
        REDIS.put(tail.replace("tail", "ahead"), node, life);
    }

    private Disposable join(int number) {
        return join(number, REDIS.locks(same -> same), WAITING);
    }

    /** Until a process knows its place, its retries need no turn. So this waits for that, and for such a retry. */
    private Disposable join(int number, ReactiveRedisLocks process, LockOptions options) {
        String before = REDIS.redis().get(tail);
        Disposable call = call(number, process, options);
        Await.until("it has joined", () -> !Objects.equals(before, REDIS.redis().get(tail)));
        LocksFixture.settle(process, "unused");
        LocksFixture.awaitAnswer(process, "unused");
        return call;
    }

    private Disposable call(int number, ReactiveRedisLocks process, LockOptions options) {
        return process.withLock(key, options, lock -> Mono.just(order.add(number))).subscribe();
    }

    private void assertServed(Integer... expected) {
        REDIS.redis().del(key);
        Await.until("all are served", () -> order.size() == expected.length);
        assertThat(order).containsExactly(expected);
    }
}
