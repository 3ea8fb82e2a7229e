package io.redislock.spring.boot.leader;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.LockOptions;
import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.test.InMemoryLocks;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.ConfigurableApplicationContext;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;
import reactor.test.scheduler.VirtualTimeScheduler;

/** Follows a leader from term to term, in virtual time. */
@ExtendWith(OutputCaptureExtension.class)
class LeaderTermsTest {

    private final VirtualTimeScheduler time = VirtualTimeScheduler.getOrSet();
    private final InMemoryLocks locks = new InMemoryLocks();
    private final Relay relay = new Relay();
    private final List<Long> startMillis = new ArrayList<>();

    @AfterEach
    void restoreTime() {
        VirtualTimeScheduler.reset();
    }

    static Stream<Arguments> endings() {
        return Stream.of(
                ending("has completed", Mono::empty),
                ending("IOException: broker down", () -> Mono.error(new IOException("broker down"))),
                ending("NoClassDefFoundError: signalled", () -> Mono.error(new NoClassDefFoundError("signalled"))),
                ending("IllegalStateException: thrown", () -> {
                    throw new IllegalStateException("thrown");
                }),
                ending("NoClassDefFoundError: thrown", () -> {
                    throw new NoClassDefFoundError("thrown");
                }));
    }

    private static Arguments ending(String logged, Supplier<Mono<?>> work) {
        return Arguments.of(logged, work);
    }

    @ParameterizedTest(name = "{0}")
    @MethodSource("endings")
    void workThatEndsIsLoggedAndReleasedAndPausesLongerEachTime(String logged, Supplier<Mono<?>> work,
            CapturedOutput log) {
        run(() -> work.get().hide(), context -> {
            assertThat(locks.query("relay").block()).isNull();

            advance(3600);
            assertThat(pause(0, 0)).isBetween(1000L, 1500L);
            for (int term = 1; term < 100; term++) {
                long unjittered = Math.min(1000L << Math.min(term, 5), 30_000);
                assertThat(pause(term, 0)).isBetween(unjittered / 2, Math.min(unjittered * 3 / 2, 30_000));
            }
            assertThat(IntStream.range(5, 100).mapToLong(term -> pause(term, 0)).distinct()).hasSizeGreaterThan(50);
        });
        assertThat(FlushedLog.read(log)).contains("Relay.get in the bean 'relay'", logged);
    }

    @Test
    void onlyATermOfFiveSecondsResetsThePause() {
        List<Integer> lengths = new ArrayList<>(List.of(0, 0, 0, 4, 6, 999));
        run(() -> Mono.delay(Duration.ofSeconds(lengths.remove(0))), context -> {
            advance(200);

            assertThat(pause(3, 4)).isBetween(4000L, 12_000L);
            assertThat(pause(4, 6)).isBetween(1000L, 1500L);
        });
    }

    @Test
    void waitingAsACandidateDoesNotResetThePause() {
        run(Mono::empty, context -> {
            advance(100);
            locks.makeBusy("relay");
            advance(100);
            startMillis.clear();
            locks.makeFree("relay");
            advance(40);
            assertThat(pause(0, 0)).isBetween(15_000L, 30_000L);
        });
    }

    @Test
    void lossCancelsTheWorkAndTheMethodIsCalledForTheNextTerm() {
        run(Mono::never, context -> {
            locks.makeBusy("relay");
            advance(60);
            assertThat(relay.cancels).hasValue(1);
            assertThat(relay.calls).hasValue(1);

            locks.makeFree("relay");
            advance(5);

            assertThat(relay.calls).hasValue(2);
            assertThat(relay.terms).extracting(RedisLock::key).containsExactly("relay", "relay");
            assertThat(relay.terms.get(1).fencingToken().getAsLong())
                    .isGreaterThan(relay.terms.get(0).fencingToken().getAsLong());
        });
    }

    @Test
    void resetLeavesTheLeaderAndTheLocksOfItsWorkAlone() {
        LockOptions reading = locks.defaults().readLock();
        run(() -> locks.withLock("order", order -> locks.withLock("prices", reading, prices -> Mono.never())), ctx -> {
            var ofTest = List.of(locks.withLock("other", lock -> Mono.never()).toFuture(),
                    locks.withLock("prices", reading, lock -> Mono.never()).toFuture());
            List<RedisLock> terms = new ArrayList<>();
            Disposable candidacy = locks.whileLeader("own", term -> Mono.never().doFirst(() -> terms.add(term)))
                    .subscribe();

            locks.reset();
            assertThat(ofTest).allMatch(CompletableFuture::isCompletedExceptionally);
            assertThat(terms.get(0).loss()).isPresent();
            candidacy.dispose();
            advance(60);

            assertThat(relay.cancels).hasValue(0);
            assertThat(relay.calls).hasValue(1);
            locks.lose("relay");
            assertThat(relay.cancels).hasValue(1);
        });
    }

    @Test
    void resetDeletesTheHoldsAndFixedLeasesThatALeaderHasLeft() {
        Duration minute = Duration.ofMinutes(1);
        LockOptions defaults = locks.defaults();
        List<RedisLock> renewed = new ArrayList<>();
        Mono<?> leavingKeys = Mono.when(
                locks.withLock("atLeast", defaults.holdAtLeast(minute), lock -> Mono.empty()),
                locks.withLock("after", defaults.holdAfter(minute), lock -> Mono.empty()),
                locks.withLock("permit", defaults.permits(2).holdAfter(minute), lock -> Mono.empty()),
                locks.acquire("released", defaults.holdAfter(minute)).flatMap(RedisLock::release),
                locks.acquire("named", defaults.expiry(minute)),
                locks.acquire("fixed", defaults.noRenewal()));
        Mono<?> holdingKeys = Mono.when(
                locks.acquire("handle").doOnNext(renewed::add),
                locks.acquire("autoRenew", defaults.expiry(minute).autoRenew(minute)).doOnNext(renewed::add),
                locks.withLock("work", defaults.noRenewal().holdAfter(minute), lock -> Mono.never()),
                RedisLock.usingWhen(locks.acquireOrFail("scoped", defaults.noRenewal()), lock -> Mono.never()),
                Mono.usingWhen(locks.acquire("using", defaults.noRenewal()), lock -> Mono.never(), RedisLock::release));
        run(() -> leavingKeys.then(holdingKeys), context -> {
            List<String> left = List.of("atLeast", "after", "permit", "released", "named", "fixed");
            assertThat(left).allMatch(key -> locks.query(key).block() != null);

            locks.reset();

            assertThat(left).allMatch(key -> locks.query(key).block() == null);
            assertThat(List.of("relay", "handle", "autoRenew", "work", "scoped", "using"))
                    .allMatch(key -> locks.query(key).block() != null);
            assertThat(renewed).hasSize(2).allMatch(RedisLock::isAcquired);
            assertThat(relay.cancels).hasValue(0);
        });
    }

    @Test
    void termOutlastsTheDefaultRenewal() {
        run(Mono::never, context -> {
            advance(2 * 3600);

            assertThat(relay.calls).hasValue(1);
            assertThat(relay.cancels).hasValue(0);
        });
    }

    @Test
    void stopCancelsTheWorkAndARestartStandsAgain() {
        run(Mono::never, context -> {
            context.stop();
            advance(100);
            assertThat(relay.cancels).hasValue(1);
            assertThat(locks.query("relay").block()).isNull();

            context.start();
            context.start();
            advance(100);

            assertThat(startMillis).containsExactly(0L, 100_000L);
            assertThat(locks.inUse().waiting()).isEmpty();
        });
    }

    @Test
    void stopDuringAPauseEndsTheCandidacy() {
        run(Mono::empty, context -> {
            context.stop();
            advance(100);

            assertThat(relay.calls).hasValue(1);
        });
    }

    /** Returns the milliseconds between the end of this term and the start of the next. */
    private long pause(int term, long lengthSeconds) {
        return startMillis.get(term + 1) - startMillis.get(term) - 1000 * lengthSeconds;
    }

    private void advance(long seconds) {
        time.advanceTimeBy(Duration.ofSeconds(seconds));
    }

    private void run(Supplier<Mono<?>> work, Consumer<ConfigurableApplicationContext> test) {
        relay.work = () -> {
            startMillis.add(time.now(TimeUnit.MILLISECONDS));
            return work.get();
        };
        LeaderContexts.withoutLocks().withBean(InMemoryLocks.class, () -> locks)
                .withBean("relay", Relay.class, () -> relay)
                .run(context -> test.accept(context.getSourceApplicationContext()));
    }
}
