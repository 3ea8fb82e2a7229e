package io.redislock.spring.boot.leader;

import io.micrometer.core.instrument.Counter;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.micrometer.observation.ObservationRegistry;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.micrometer.ObservedLocks;
import io.redislock.spring.boot.support.FlushedLog;
import io.redislock.test.InMemoryLocks;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Documentation;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import reactor.core.publisher.Mono;
import reactor.test.scheduler.VirtualTimeScheduler;

import static org.assertj.core.api.Assertions.assertThat;

/** What the log, the meters and the traces show of a leader, in virtual time. */
@ExtendWith(OutputCaptureExtension.class)
class LeaderReportsTest {

    private static final String TASK = Relay.class.getName() + ".get";

    private final VirtualTimeScheduler time = VirtualTimeScheduler.getOrSet();
    private final InMemoryLocks locks = new InMemoryLocks();
    private final MeterRegistry meters = new SimpleMeterRegistry();
    private final Relay relay = new Relay();
    private final ApplicationContextRunner withoutLocks = LeaderContexts.withoutLocks()
            .withBean(MeterRegistry.class, () -> meters).withBean("relay", Relay.class, () -> relay);
    private final ApplicationContextRunner runner = withoutLocks.withBean(InMemoryLocks.class, () -> locks);

    @AfterEach
    void restoreTime() {
        VirtualTimeScheduler.reset();
    }

    @Test
    void candidateHasItsMetersFromTheStart() {
        locks.makeBusy("relay");
        runner.run(context -> {
            assertThat(leading()).isZero();
            assertThat(meters.get("redislock.leader.terms").tag("task", TASK).counters())
                    .allMatch(counter -> counter.count() == 0).extracting(counter -> counter.getId().getTag("outcome"))
                    .containsExactlyInAnyOrder("completed", "failed", "lost", "stopped");
        });
    }

    @Test
    void disabledLeaderHasNoMeters() {
        runner.withPropertyValues("relay.key=-").run(context -> assertThat(meters.getMeters())
                .noneMatch(meter -> meter.getId().getName().startsWith("redislock.leader")));
    }

    @Test
    void eachElectionAndEachEndIsLoggedAndCounted(CapturedOutput log) {
        int earlier = FlushedLog.read(log).length();
        CompletableFuture<Void> first = new CompletableFuture<>();
        CompletableFuture<Void> second = new CompletableFuture<>();
        relay.work = () -> relay.calls.get() > 2 ? Mono.never() : Mono.fromFuture(first.isDone() ? second : first);
        runner.run(context -> {
            assertEnds("completed", () -> first.complete(null));
            assertEnds("failed", () -> second.completeExceptionally(new IOException("broker down")));
            assertEnds("lost", () -> locks.lose("relay"));
            assertEnds("stopped", context::stop);
        });
        String prefix = "@Leader on " + TASK + " in the bean 'relay' has ";
        assertThat(FlushedLog.read(log).substring(earlier).lines().filter(line -> line.contains(prefix))
                .map(line -> line.replaceAll(".*(INFO|ERROR).*' has", "$1"))).containsExactly(
                "INFO been elected", "INFO ended its term, because its work has completed",
                "INFO been elected", "ERROR failed, and will try again after a pause",
                "INFO ended its term, because its work has failed",
                "INFO been elected", "INFO ended its term, because it has lost its lock: DELETED",
                "INFO been elected", "INFO ended its term, because the application is stopping");
    }

    @Test
    void failureIsReportedWhileNestedWorkStillDelaysTheRelease(CapturedOutput log) {
        LockOptions finishing = locks.defaults().reentrant().finishOnCancel();
        relay.work = () -> locks.withLock("relay", finishing, lock -> Mono.never()).timeout(Duration.ofSeconds(5));
        runner.run(context -> {
            time.advanceTimeBy(Duration.ofSeconds(5));

            assertThat(locks.query("relay").block()).isNotNull();
            assertThat(FlushedLog.read(log)).contains("has failed", "TimeoutException");
            assertThat(leading()).isZero();
            assertThat(terms("failed").count()).isOne();
        });
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void workThatOutlivesALossByOneExpiryIsAnError(boolean endsInTime, CapturedOutput log) {
        VirtualTimeScheduler.reset();
        InMemoryLocks brief = new InMemoryLocks(LockOptions.defaults().expiry(Duration.ofMillis(600)));
        CompletableFuture<Boolean> polling = new CompletableFuture<>();
        CompletableFuture<Boolean> stopped = new CompletableFuture<>();
        relay.work = () -> brief.withLockCallable("poll", lock -> polling.complete(true) && stopped.join());
        String error = "The leader's work for \"relay\" still runs 600 ms after the loss";
        withoutLocks.withBean(InMemoryLocks.class, () -> brief).run(context -> {
            assertThat(polling).succeedsWithin(Await.PATIENCE);
            relay.work = Mono::never;
            brief.lose("relay");
            if (endsInTime) {
                stopped.complete(true);
            }
            assertThat(Await.within(endsInTime ? Duration.ofMillis(700) : Await.PATIENCE,
                    () -> FlushedLog.read(log).contains(error))).isNotEqualTo(endsInTime);
            stopped.complete(true);
        });
    }

    @Test
    void termIsNotTheParentOfItsWork() {
        ObservationRegistry registry = ObservationRegistry.create();
        registry.observationConfig().observationHandler(any -> true);
        ReactiveRedisLocks observed = new ObservedLocks(locks, registry);
        Mono<Boolean> hasParent = Mono.deferContextual(work -> Mono.just(work.hasKey("micrometer.observation")));
        CompletableFuture<Boolean> inLeader = new CompletableFuture<>();
        relay.work = () -> hasParent.doOnNext(inLeader::complete);

        withoutLocks.withBean(ReactiveRedisLocks.class, () -> observed).run(context -> {
            assertThat(inLeader).isCompletedWithValue(false);
            assertThat(observed.whileLeader("other", term -> hasParent).blockLast()).isFalse();
            assertThat(observed.whileLeader("other", term -> observed.withLock("nested", lock -> hasParent))
                    .blockLast()).isTrue();
        });
    }

    @Test
    void alertNamesOnlyMetersThatExist() throws IOException {
        String rules = Files.readString(Documentation.topFolder().resolve("docs/alerts.yml"))
                .split("redislock-leaders")[1];
        runner.run(context -> assertThat(Pattern.compile("(redislock_\\w+?)(?:_total\\{outcome=\"(\\w+)\"}|\\b)")
                .matcher(rules).results()).isNotEmpty().allSatisfy(series -> assertThat(series.group(2) == null
                        ? meters.find(series.group(1).replace('_', '.')).tagKeys("task").gauge()
                        : meters.find(series.group(1).replace('_', '.')).tag("outcome", series.group(2)).counter())
                        .as(series.group()).isNotNull()));
    }

    private void assertEnds(String outcome, Runnable event) {
        assertThat(leading()).isOne();
        event.run();
        assertThat(leading()).isZero();
        assertThat(terms(outcome).count()).isOne();
        time.advanceTimeBy(Duration.ofSeconds(4));
    }

    private double leading() {
        return meters.get("redislock.leader").tag("task", TASK).gauge().value();
    }

    private Counter terms(String outcome) {
        return meters.get("redislock.leader.terms").tags("task", TASK, "outcome", outcome).counter();
    }
}
