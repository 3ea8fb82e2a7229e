package io.redislock.spring.boot.internal.web;

import static io.redislock.spring.boot.internal.web.MockRequests.contextOf;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.test.InMemoryLocks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.reactivestreams.Publisher;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.test.scheduler.VirtualTimeScheduler;

/** How long a request goes on after its client has left. */
@ExtendWith(OutputCaptureExtension.class)
class RequestWorkTest {

    private static final LockOptions STOPPING = LockOptions.defaults().stopOnCancel();

    private final VirtualTimeScheduler time = VirtualTimeScheduler.getOrSet();
    private final ReactiveRedisLocks locks = new InMemoryLocks();
    private final LockedRequest request = MockRequests.post();
    private final List<String> begun = new ArrayList<>();
    private final List<String> finished = new ArrayList<>();
    private boolean cancelled;

    @AfterEach
    void close() {
        locks.close().subscribe();
        VirtualTimeScheduler.reset();
    }

    @Test
    void endlessWorkIsCancelledAfterOneExpiryWithAWarning(CapturedOutput output) {
        leaveDuring(locked("endless", 1000));

        pass(29);
        assertThat(cancelled).isFalse();
        pass(1);

        assertThat(cancelled).isTrue();
        assertThat(locks.holds()).isEmpty();
        assertThat(linesNaming("endless", output)).singleElement().asString()
                .contains("WARN", "30000 ms", "stopOnCancel");
    }

    @Test
    void finishingWorkOutlastsTheLimitWithoutAWarning(CapturedOutput output) {
        leaveDuring(locks.withLock("long", LockOptions.defaults().finishOnCancel(), lock -> step("long", 40)));

        pass(40);

        assertThat(finished).containsExactly("long");
        assertThat(linesNaming("long", output)).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 4})
    void itemsStopSoonAndNoneIsCutHalfway(int concurrency) {
        leaveDuring(Flux.range(0, 1000).flatMap(item -> locked("item " + item, 1 + item % 3), concurrency));

        pass(10);

        assertThat(cancelled).isTrue();
        assertThat(finished).hasSizeGreaterThan(concurrency).containsExactlyInAnyOrderElementsOf(begun);
        assertThat(locks.holds()).isEmpty();
    }

    @Test
    void slowStepAfterTheWorkFinishes() {
        leaveDuring(locked("order", 1).then(step("event", 20)));

        pass(21);

        assertThat(finished).containsExactly("order", "event");
    }

    @Test
    void secondLockMayBeBusyForLongerThanTheGracePeriod() {
        locked("credit", 9).subscribe();
        leaveDuring(locked("debit", 1).then(locked("credit", 1)));

        pass(10);

        assertThat(finished).containsExactly("debit", "credit", "credit");
    }

    @Test
    void nestedCallsNeitherStartTheGracePeriodNorAreHeldBack() {
        leaveDuring(locks.withLock("first", first -> locked("early", 1).then(step("first", 10)))
                .then(locks.withLock("second", second -> step("second", 10).then(locked("late", 1)))));

        pass(22);

        assertThat(finished).containsExactly("early", "first", "second", "late");
    }

    @Test
    void longPollAfterTheWorkNeverBegins() {
        leaveDuring(locked("order", 1).then(locks.withLock("poll", STOPPING, lock -> step("poll", 1))));

        pass(2);

        assertThat(cancelled).isTrue();
        assertThat(begun).containsExactly("order");
        assertThat(locks.holds()).isEmpty();
    }

    @Test
    void streamIsCancelledWhenTheItemInsideItHasEnded() {
        leaveDuring(locks.withLockMany("stream", lock -> Flux.range(0, 100)
                .concatMap(item -> locked("item " + item, 1).then(Mono.delay(Duration.ofSeconds(1))))));

        pass(1);

        assertThat(cancelled).isTrue();
        assertThat(finished).containsExactly("item 0");
        assertThat(locks.holds()).isEmpty();
    }

    @Test
    void backgroundJobWithTheContextOfTheRequestStillRuns() {
        Mono.delay(Duration.ofSeconds(10)).then(locked("job", 1)).contextWrite(contextOf(request)).subscribe();
        leaveDuring(locked("order", 1).then(Mono.never()));

        pass(12);

        assertThat(finished).containsExactly("order", "job");
    }

    @Test
    void workDoesNotBeginWhileTheCancelIsOnItsWay() {
        Disposable holder = locked("seat", 1000).subscribe();
        Disposable waiting = locks.withLock("seat", lock -> step("insert", 1)).contextWrite(contextOf(request))
                .subscribe();

        request.onDisconnect(() -> {
            holder.dispose();
            assertThat(locks.holds()).as("the grant overtakes the cancel").hasSize(1);
            waiting.dispose();
        });

        assertThat(begun).containsExactly("seat");
        assertThat(locks.holds()).isEmpty();
    }

    private static List<String> linesNaming(String key, CapturedOutput output) {
        return FlushedLog.read(output).lines().filter(line -> line.contains('"' + key + '"')).toList();
    }

    private void leaveDuring(Publisher<?> handler) {
        Disposable running = Flux.from(handler).contextWrite(contextOf(request))
                .subscribe(null, null, () -> request.end(System.nanoTime()).subscribe());
        request.onDisconnect(() -> {
            cancelled = true;
            running.dispose();
        });
    }

    private Mono<Long> locked(String key, int seconds) {
        return locks.withLock(key, lock -> step(key, seconds));
    }

    private Mono<Long> step(String name, int seconds) {
        return Mono.delay(Duration.ofSeconds(seconds)).doFirst(() -> begun.add(name))
                .doOnNext(tick -> finished.add(name));
    }

    private void pass(int seconds) {
        time.advanceTimeBy(Duration.ofSeconds(seconds));
    }
}
