package io.redislock.reactor.work;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.internal.work.RequestWork;
import io.redislock.reactor.support.LoggedLines;
import io.redislock.reactor.support.VirtualLocks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.reactivestreams.Publisher;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** How long a request goes on after its client has left. */
class RequestWorkTest {

    private static final LockOptions STOPPING = LockOptions.defaults().stopOnCancel();

    private final VirtualLocks virtual = new VirtualLocks();
    private final ReactiveRedisLocks locks = virtual.locks;
    private final RequestWork request = new RequestWork(true, false, null);
    private final List<String> begun = new ArrayList<>();
    private final List<String> finished = new ArrayList<>();
    private boolean cancelled;

    @AfterEach
    void close() {
        virtual.close();
    }

    @Test
    void endlessWorkIsCancelledAfterOneExpiryWithAWarning() {
        try (LoggedLines log = new LoggedLines()) {
            leaveDuring(locked("endless", 1000));

            pass(29);
            assertThat(cancelled).isFalse();
            pass(1);

            assertThat(cancelled).isTrue();
            assertThat(locks.holds()).isEmpty();
            assertThat(log.naming("endless")).singleElement().asString().contains("WARN", "30000 ms", "stopOnCancel");
        }
    }

    @Test
    void finishingWorkOutlastsTheLimitWithoutAWarning() {
        try (LoggedLines log = new LoggedLines()) {
            leaveDuring(locks.withLock("long", LockOptions.defaults().finishOnCancel(), lock -> step("long", 40)));

            pass(40);

            assertThat(finished).containsExactly("long");
            assertThat(log.naming("long")).isEmpty();
        }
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
        Mono.delay(Duration.ofSeconds(10)).then(locked("job", 1)).contextWrite(request::addToContext).subscribe();
        leaveDuring(locked("order", 1).then(Mono.never()));

        pass(12);

        assertThat(finished).containsExactly("order", "job");
    }

    @Test
    void workDoesNotBeginWhileTheCancelIsOnItsWay() {
        Disposable holder = locked("seat", 1000).subscribe();
        Disposable waiting = locks.withLock("seat", lock -> step("insert", 1)).contextWrite(request::addToContext)
                .subscribe();

        request.onDisconnect(false, () -> {
            holder.dispose();
            assertThat(locks.holds()).as("the grant overtakes the cancel").hasSize(1);
            waiting.dispose();
        });

        assertThat(begun).containsExactly("seat");
        assertThat(locks.holds()).isEmpty();
    }

    private void leaveDuring(Publisher<?> handler) {
        Disposable running = Flux.from(handler).contextWrite(request::addToContext)
                .subscribe(null, null, request::onEnd);
        request.onDisconnect(false, () -> {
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
        virtual.pass(Duration.ofSeconds(seconds));
    }
}
