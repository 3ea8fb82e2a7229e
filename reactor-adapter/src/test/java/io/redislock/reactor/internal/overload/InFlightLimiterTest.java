package io.redislock.reactor.internal.overload;

import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.support.ReactorTimers;
import io.redislock.reactor.support.VirtualTime;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import reactor.core.publisher.Mono;
import reactor.test.scheduler.VirtualTimeScheduler;

import static org.assertj.core.api.Assertions.assertThat;

/** The window in front of a simulated server, in virtual time. */
class InFlightLimiterTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(2);
    private static final long SECOND = 1_000_000_000;

    private final VirtualTimeScheduler time = VirtualTime.install();
    private final InFlightLimiter limiter = new InFlightLimiter(new ReactorTimers(this::now),
            AdaptiveInFlightLimit.MAX_LIMIT, this::onEventLoop);
    private Duration wait = Duration.ZERO;
    private Consumer<QueuedCommand> end = QueuedCommand::releaseSlotAfterReply;
    private long loopBusyUntilNanos;
    private long serviceNanos = SECOND / 100_000;
    private long roundTripNanos;
    private long freeAtNanos;
    private int inTime;
    private int late;
    private int notSent;

    @AfterEach
    void reset() {
        VirtualTimeScheduler.reset();
    }

    @ParameterizedTest
    @ValueSource(ints = {200, 600, 2000})
    void serverWithTwiceItsLoadWorksForCallersThatStillWait(int capacity) {
        serviceNanos = SECOND / capacity;

        arrive(2 * capacity, 30);

        assertThat(inTime).isGreaterThan(capacity * 30 * 8 / 10);
        assertThat(inTime + late + notSent).isEqualTo(2 * capacity * 30);
    }

    @Test
    void onlyTheFirstOfSeveralBurstsOverwhelmsASlowServer() {
        serviceNanos = SECOND / 200;
        wait = Duration.ofSeconds(10);
        List<Integer> lost = new ArrayList<>();

        for (int burst = 0; burst < 6; burst++) {
            lost.add(lostOfBurst(700));
            arrive(1, 3);
        }

        assertThat(lost.get(0)).isPositive();
        assertThat(lost.subList(1, lost.size())).containsOnly(0);
    }

    @ParameterizedTest
    @CsvSource({"1500, 1", "3000, 0", "3000, 1", "3000, 20", "8000, 0", "8000, 1"})
    void stallOfADistantServerCostsNoCallOfALaterBurst(int stallMillis, int quietCallsPerSecond) {
        roundTripNanos = SECOND * 45 / 100;
        callSteadily(1, 2);
        freeAtNanos = now() + SECOND / 1000 * stallMillis;
        burst(2000);
        time.advanceTimeBy(Duration.ofMillis(stallMillis).plus(TIMEOUT));
        callSteadily(quietCallsPerSecond, 3);

        assertThat(lostOfBurst(2000)).isZero();
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 100})
    void slowServerKeepsItsLowLimitThroughAStall(int roundTripMillis) {
        serviceNanos = SECOND / 200;
        roundTripNanos = SECOND / 1000 * roundTripMillis;
        wait = Duration.ofSeconds(10);
        assertThat(lostOfBurst(700)).isPositive();
        callSteadily(1, 3);
        assertThat(lostOfBurst(700)).isZero();
        freeAtNanos = now() + 3 * SECOND;
        assertThat(lostOfBurst(700)).isPositive();
        callSteadily(1, 3);

        assertThat(lostOfBurst(700)).isZero();
    }

    @ParameterizedTest
    @ValueSource(ints = {50, 200, 400})
    void distantServerServesAll(int roundTripMillis) {
        roundTripNanos = SECOND / 1000 * roundTripMillis;

        arrive(5000, 5);

        assertThat(inTime).isEqualTo(25_000);
    }

    @Test
    void newCallsDoNotWaitForTheBacklogOfAnOutage() {
        serviceNanos = SECOND / 5500;
        freeAtNanos = 5 * SECOND;
        Call afterTheOutage = new Call();
        List<Long> answered = new ArrayList<>();
        afterTheOutage.afterAnswer = () -> answered.add(now());
        time.schedule(() -> afterTheOutage.sendOrEnqueue(limiter, false), 6, TimeUnit.SECONDS);

        arrive(5000, 8);

        assertThat(answered).singleElement().matches(nanos -> nanos < 6 * SECOND + SECOND / 4);
        assertThat(inTime + late + notSent).isEqualTo(40_001);
    }

    @Test
    void roundTripOfMoreThanHalfTheTimeoutIsNotTakenForOverload() {
        roundTripNanos = SECOND * 12 / 10;

        arrive(600, 30);

        assertThat(inTime).isGreaterThan(600 * 30 * 95 / 100);
    }

    /** Served in turn, each of these callers waits for a second at most. */
    @ParameterizedTest
    @ValueSource(ints = {0, 100})
    void urgentCallersThatLoopStarveNobody(int ordinary) {
        serviceNanos = SECOND / 1000;
        for (int i = 0; i < 700 + ordinary; i++) {
            loop(i >= ordinary);
        }

        time.advanceTimeBy(Duration.ofSeconds(10));

        assertThat(notSent + late).isZero();
        assertThat(inTime).isGreaterThan(9000);
    }

    @Test
    void urgentCallGetsThroughAnOverload() {
        serviceNanos = SECOND / 1000;
        for (int i = 0; i < 10_000; i++) {
            new Call().sendOrEnqueue(limiter, false);
        }
        Call urgent = new Call();
        urgent.sendOrEnqueue(limiter, true);

        time.advanceTimeBy(Duration.ofMillis(2));

        assertThat(urgent.inFlight).isTrue();
    }

    @Test
    void pauseShorterThanTheTimeoutRefusesNothing() {
        freeAtNanos = now() + SECOND * 19 / 10;

        arrive(5000, 3);

        assertThat(inTime).isEqualTo(15_000);
    }

    @Test
    void eachQueuedCommandHasOneOutcomeWhateverIsWithdrawn() {
        Random random = new Random(1);
        serviceNanos = SECOND / 1000;
        List<Call> calls = new ArrayList<>();
        for (int i = 0; i < 20_000; i++) {
            calls.add(new Call());
            calls.get(i).sendOrEnqueue(limiter, random.nextInt(10) == 0);
            calls.get(random.nextInt(calls.size())).withdrawIfQueued();
            time.advanceTimeBy(Duration.ofNanos(random.nextInt(400_000)));
        }
        time.advanceTimeBy(Duration.ofMinutes(1));

        assertThat(calls).allMatch(call -> call.outcomes == 1);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 300})
    void burstUsesItsWaitAndKeepsItsTimeoutHoweverBusyTheEventLoopIs(int busyMillis) {
        serviceNanos = SECOND / 1000;
        wait = Duration.ofMinutes(1);
        time.schedulePeriodically(() -> loopBusyUntilNanos = now() + SECOND / 1000 * busyMillis,
                0, 400, TimeUnit.MILLISECONDS);
        List<Call> calls = burst(8000);

        time.advanceTimeBy(wait);

        assertThat(inTime).isEqualTo(8000);
        assertThat(calls).allMatch(call -> call.serverSilenceNanosWhileQueued() == 0);
    }

    @ParameterizedTest
    @CsvSource({"0, 2000", "5000, 5000"})
    void queueingEndsWithTheWaitOrAfterOneTimeout(int waitMillis, int endMillis) {
        serviceNanos = SECOND / 1000;
        wait = Duration.ofMillis(waitMillis);
        burst(8000);

        time.advanceTimeBy(Duration.ofMillis(endMillis - 1));
        assertThat(notSent).isZero();
        time.advanceTimeBy(Duration.ofMillis(1));

        assertThat(notSent).isPositive().isEqualTo(8000 - inTime);
    }

    @Test
    void unsentCallNamesBothCausesAndTheRemedy() {
        serviceNanos = SECOND / 1000;
        Call last = burst(8000).get(7999);

        time.advanceTimeBy(TIMEOUT);

        assertThat(last.failure).hasMessageContainingAll(
                "not sent", "too many earlier calls left to answer", "Redis is slow", "this process", "maxPending");
    }

    @Test
    void stallsAddUpToTheTimeoutHoweverLongTheWait() {
        serviceNanos = SECOND / 10;
        wait = Duration.ofDays(1);
        Call last = burst(1000).get(999);

        time.advanceTimeBy(Duration.ofMillis(1900));
        assertThat(last.outcomes).isZero();
        assertThat(last.serverSilenceNanosWhileQueued()).isBetween(SECOND * 17 / 10, SECOND * 19 / 10);
        time.advanceTimeBy(Duration.ofMillis(400));

        assertThat(notSent).isPositive().isEqualTo(1000 - inTime - late);
    }

    @Test
    void timeoutsWithoutALateAnswerDoNotEndAStall() {
        serviceNanos = SECOND / 100;
        wait = Duration.ofDays(1);
        end = call -> call.releaseSlotAfterFailure(StoreFailure.timedOut("no majority", null, true, Mono.empty(),
                Mono.empty()));
        Call last = burst(1000).get(999);

        time.advanceTimeBy(Duration.ofMillis(2300));

        assertThat(last.outcomes).isOne();
        assertThat(last.inFlight).isFalse();
    }

    @Test
    void backlogOfAnOutageDoesNotWaitForEverBehindNewCalls() {
        serviceNanos = SECOND / 1000;
        freeAtNanos = 3 * SECOND;
        wait = Duration.ofDays(1);
        for (int i = 0; i < 1000; i++) {
            loop(false);
        }
        time.advanceTimeBy(Duration.ofMillis(1500));
        burst(1); // keeps the queue from running empty
        time.advanceTimeBy(Duration.ofSeconds(1));
        List<Call> backlog = burst(5000);

        time.advanceTimeBy(Duration.ofSeconds(3));

        assertThat(backlog).allMatch(call -> call.outcomes == 1);
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 10})
    void replyAfterAStallFailsFewCallsAndTheirTimersFailTheRest(int waitSeconds) {
        wait = Duration.ofSeconds(waitSeconds);
        roundTripNanos = SECOND / 4;
        burst(5000);
        while (inTime + late + notSent < 5000) { // lets the limiter learn how long a reply takes
            time.advanceTimeBy(Duration.ofMillis(1));
        }
        freeAtNanos = now() + SECOND * 16 / 10;
        List<Integer> failedByReply = new ArrayList<>();
        end = command -> {
            int before = notSent;
            command.releaseSlotAfterReply();
            failedByReply.add(notSent - before);
        };
        List<Call> surge = burst(50_000);

        time.advanceTimeBy(TIMEOUT);

        assertThat(failedByReply.stream().mapToInt(failed -> failed).max().orElseThrow()).isBetween(1, 16);
        assertThat(surge.stream().filter(call -> call.outcomes != 1).count()).isZero();
    }

    private List<Call> burst(int size) {
        List<Call> calls = Stream.generate(Call::new).limit(size).toList();
        calls.forEach(call -> call.sendOrEnqueue(limiter, false));
        return calls;
    }

    private int lostOfBurst(int size) {
        inTime = 0;
        burst(size);
        time.advanceTimeBy(Duration.ofSeconds(7));
        return size - inTime;
    }

    private void callSteadily(int perSecond, int seconds) {
        for (int i = 0; i < perSecond * seconds; i++) {
            time.schedule(() -> burst(1), i * SECOND / perSecond, TimeUnit.NANOSECONDS);
        }
        time.advanceTimeBy(Duration.ofSeconds(seconds));
    }

    private void onEventLoop(Runnable task) {
        time.schedule(task, Math.max(0, loopBusyUntilNanos - now()), TimeUnit.NANOSECONDS);
    }

    private void loop(boolean urgent) {
        Call call = new Call();
        call.afterAnswer = () -> loop(urgent);
        call.sendOrEnqueue(limiter, urgent);
    }

    private void arrive(int perSecond, int seconds) {
        for (int i = 0; i < perSecond * seconds; i++) {
            new Call().sendOrEnqueue(limiter, false);
            time.advanceTimeBy(Duration.ofNanos(SECOND / perSecond));
        }
        time.advanceTimeBy(Duration.ofMinutes(1));
    }

    private long now() {
        return time.now(TimeUnit.NANOSECONDS);
    }

    private final class Call extends QueuedCommand {

        private int outcomes;
        private Throwable failure;
        private Runnable afterAnswer = () -> { };

        Call() {
            super(TIMEOUT, wait.toNanos());
        }

        @Override
        protected void send(Duration left) {
            outcomes++;
            freeAtNanos = Math.max(freeAtNanos, now()) + serviceNanos;
            long latency = freeAtNanos - now() + roundTripNanos;
            if (latency <= left.toNanos()) {
                inTime++;
            } else {
                late++;
            }
            time.schedule(() -> onEventLoop(() -> {
                end.accept(this);
                afterAnswer.run();
            }), latency, TimeUnit.NANOSECONDS);
        }

        @Override
        protected void onNotSent(Throwable failure) {
            this.failure = failure;
            outcomes++;
            notSent++;
        }
    }
}
