package io.redislock.spring.boot.leader;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.test.InMemoryLocks;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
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
import reactor.core.publisher.Mono;
import reactor.test.scheduler.VirtualTimeScheduler;

/** Follows a leader from term to term, in virtual time. */
@ExtendWith(OutputCaptureExtension.class)
class LeaderTermsTest {

    private final VirtualTimeScheduler time = VirtualTimeScheduler.getOrSet();
    private final InMemoryLocks locks = new InMemoryLocks();
    private final Relay relay = new Relay();
    private final List<Long> startSeconds = new ArrayList<>();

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

            advance(100);

            assertThat(startSeconds).containsExactly(0L, 1L, 3L, 7L, 15L, 31L, 61L, 91L);
        });
        assertThat(FlushedLog.read(log)).contains("Relay.get in the bean 'relay'", logged, "stands again in 30 s");
    }

    @Test
    void onlyATermOfAMinuteResetsThePause() {
        List<Integer> lengths = new ArrayList<>(List.of(0, 0, 59, 61, 0, 999));
        run(() -> Mono.delay(Duration.ofSeconds(lengths.remove(0))), context -> {
            advance(200);

            assertThat(startSeconds).containsExactly(0L, 1L, 3L, 3L + 59 + 4, 66L + 61 + 1, 128L + 2);
        });
    }

    @Test
    void waitingAsACandidateDoesNotResetThePause() {
        run(Mono::empty, context -> {
            advance(3);
            locks.makeBusy("relay");
            advance(100);
            locks.makeFree("relay");
            advance(10);

            assertThat(startSeconds).hasSize(5);
            assertThat(startSeconds.get(4) - startSeconds.get(3)).isEqualTo(8);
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

            assertThat(startSeconds).containsExactly(0L, 100L);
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

    private void advance(long seconds) {
        time.advanceTimeBy(Duration.ofSeconds(seconds));
    }

    private void run(Supplier<Mono<?>> work, Consumer<ConfigurableApplicationContext> test) {
        relay.work = () -> {
            startSeconds.add(time.now(TimeUnit.SECONDS));
            return work.get();
        };
        LeaderContexts.withoutLocks().withBean(InMemoryLocks.class, () -> locks)
                .withBean("relay", Relay.class, () -> relay)
                .run(context -> test.accept(context.getSourceApplicationContext()));
    }
}
