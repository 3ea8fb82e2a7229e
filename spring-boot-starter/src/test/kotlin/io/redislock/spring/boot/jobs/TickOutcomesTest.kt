package io.redislock.spring.boot.jobs

import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.testsupport.Await
import io.redislock.testsupport.Documentation
import java.time.Duration
import java.util.concurrent.CompletableFuture
import java.util.concurrent.atomic.AtomicInteger
import kotlin.io.path.readText
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.beans.factory.config.BeanDefinitionCustomizer
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import org.springframework.context.support.SimpleThreadScope
import org.springframework.scheduling.annotation.Scheduled
import reactor.core.publisher.Mono

/** Each instance counts what has become of each tick. */
@ExtendWith(OutputCaptureExtension::class)
@Tag("versions")
internal class TickOutcomesTest : JobInstances() {
    open class Polling(private val work: Work) {
        @Scheduled(cron = CRON, zone = "UTC")
        @Locked("'job'", skipIfBusy = true, atLeast = "1s")
        open fun run(): Mono<Void> = work.run("job")
    }

    open class WithResult(private val work: Work) {
        @Scheduled(cron = CRON, zone = "UTC")
        @Locked("'job'")
        open fun run(): Mono<Int> = work.run("job").thenReturn(1)
    }

    @ParameterizedTest
    @ValueSource(classes = [OfMono::class, OfFlux::class, Suspending::class, OfFlow::class])
    fun countersStartAtZeroAndTellARunFromASkip(job: Class<*>) {
        val (winner, loser) = List(2) { start(job) }
        assertThat(winner.meters.get("redislock.ticks").tag("task", job.name + ".run").counters())
            .allMatch { it.count() == 0.0 && it.id.getTag("job") == null }
            .map<String> { it.id.getTag("outcome") }
            .containsExactlyInAnyOrder("ran", "failed", "cut_off", "missed", "skipped", "elsewhere")

        winner.trigger()
        winner.awaitOutcomes("ran")
        loser.trigger()

        loser.awaitOutcomes("elsewhere")
    }

    /** A scrape can see the start while the job runs, but never the cut-off, because the web server stops first. */
    @ParameterizedTest
    @ValueSource(classes = [OfMono::class, OfFlux::class, Suspending::class, OfFlow::class])
    fun runThatAShutdownCutsOffIsCountedAtItsStartAndLogged(job: Class<*>, log: CapturedOutput) {
        work.step = Mono.never<Unit>()
        val (winner, loser) = List(2) { start(job, properties = listOf("redislock.drain-timeout=100ms")) }
        val starts = listOf(winner, loser).map {
            it.meters.get("redislock.ticks.started").tag("task", job.name + ".run").counter()
        }
        assertThat(starts.map { it.count() }).containsExactly(0.0, 0.0)

        winner.trigger()
        awaitRuns(1)
        loser.trigger()

        loser.awaitOutcomes("elsewhere")
        assertThat(starts.map { it.count() }).containsExactly(1.0, 0.0)
        assertThat(winner.outcomes()).isEmpty()
        winner.context.close()
        // Of two locks, the first loss can end the work, which then releases the other before closing reaches it.
        val loss = Regex("The lock \"(job|other)\" was lost after \\d+ ms: CLOSED")
        Await.until("it is logged") { loss in FlushedLog.read(log) }
    }

    @Test
    fun alertsNameOnlyCountersThatExist() {
        val rules = Documentation.topFolder().resolve("docs/alerts.yml").readText().substringAfter("redislock-jobs")
            .substringBefore("redislock-leaders")
        val outcomes = Regex("outcome=~?\"(.*?)\"").findAll(rules).flatMap { it.groupValues[1].split("|") }.toList()
        val names = Regex("[ (](redislock_\\w+)_total").findAll(rules).map { it.groupValues[1].replace('_', '.') }

        val meters = start(OfMono::class.java).meters
        val counters = meters.get("redislock.ticks").tagKeys("task").counters()

        assertThat(names.toSet()).containsExactlyInAnyOrder("redislock.ticks", "redislock.ticks.started")
            .allMatch { meters.find(it).tagKeys("task").counter() != null }
        assertThat(outcomes).isNotEmpty().isSubsetOf(counters.map { it.id.getTag("outcome") })
    }

    @ParameterizedTest
    @ValueSource(booleans = [false, true])
    fun failureIsCountedEvenIfAdviceHidesIt(hidden: Boolean) {
        work.step = Mono.error<Unit>(IllegalStateException("the job's own"))
        val instance = start(OfMono::class.java) { aroundEachRun { if (hidden) it.onErrorComplete() else it } }

        instance.trigger()

        instance.awaitOutcomes("failed")
    }

    @Test
    fun fatalErrorFailsTheRunAndFreesItsKey() {
        work.step = Mono.fromRunnable<Unit> { throw NoClassDefFoundError("the job's own") }
        val instance = start(OfMono::class.java)

        instance.trigger()

        instance.awaitOutcomes("failed")
        assertThat(instance.locks.query("job").block()).isNull()
    }

    @Test
    fun runThatAdviceRepeatsWithSuccessHasRun() {
        work.step = Mono.fromRunnable<Unit> { check(work.runs.size > 1) }
        val instance = start(OfMono::class.java) { aroundEachRun { it.retry(1) } }

        instance.trigger()

        instance.awaitOutcomes("ran")
        assertThat(instance.meters.get("redislock.ticks.started").counter().count()).isEqualTo(1.0)
    }

    @Test
    @Tag("slow")
    fun tickHasRunAlthoughAdviceTurnedAnEarlierFailureIntoAValue(log: CapturedOutput) {
        val fallbacks = AtomicInteger()
        val instance = start(WithResult::class.java, properties = listOf("redislock.wait-at-most=1m")) {
            aroundEachRun { job ->
                job.cast(Any::class.java).onErrorResume { Mono.just(fallbacks.incrementAndGet()) }
            }
        }
        start().locks.take("job", "a rival", Duration.ofMinutes(1)).block()
        instance.trigger()
        instance.awaitWaitingForItsKey()

        redis.kill()
        Await.until("the advice has fallen back") { fallbacks.get() > 0 }
        redis.restart()

        instance.awaitOutcomes("ran")
        awaitRuns(1)
        assertThat(FlushedLog.read(log)).doesNotContain("Unexpected error")
    }

    @ParameterizedTest
    @ValueSource(booleans = [false, true])
    fun lossOrShutdownCutsARunOff(shutdown: Boolean) {
        work.step = Mono.never<Unit>()
        val instance = start(OfMono::class.java, properties = listOf("redislock.drain-timeout=100ms"))
        instance.trigger()
        awaitRuns(1)

        if (shutdown) instance.context.close() else instance.locks.revoke("job").block()

        instance.awaitOutcomes("cut_off")
    }

    @Test
    fun busyKeyIsAMissUnlessTheJobSkips() {
        val waiting = start(OfMono::class.java, properties = listOf("redislock.wait-at-most=100ms"))
        val skipping = start(TickTakeoverTest.Skipping::class.java, properties = listOf("cron=0 0 0 1 1 *"))
        waiting.locks.acquire("job").block()

        listOf(waiting, skipping).forEach(Instance::trigger)

        waiting.awaitOutcomes("missed")
        skipping.awaitOutcomes("skipped")
    }

    @Test
    @Tag("slow")
    fun outageOverATickIsAMissThatAnotherInstanceMayHaveRun(log: CapturedOutput) {
        val instance = start(OfMono::class.java, properties = listOf("redislock.wait-at-most=1s"))
        redis.kill()

        instance.trigger()

        instance.awaitOutcomes("missed")
        assertThat(FlushedLog.read(log)).contains("Another instance may have run it").doesNotContain("never run later")
    }

    @Test
    fun tickThatEveryInstanceDeclinesIsAMiss(log: CapturedOutput) {
        val standby = start(OfMono::class.java, properties = listOf("cron=* * * * * *")) {
            aroundEachRun { Mono.empty<Unit>() }
        }

        standby.trigger()

        standby.awaitOutcomes("missed")
        assertThat(FlushedLog.read(log)).contains("an aspect has skipped the job")
    }

    @ParameterizedTest
    @ValueSource(classes = [OfMono::class, OfFlux::class, Suspending::class, OfFlow::class, Polling::class])
    fun drainCoversAJobInAnotherScope(job: Class<*>) {
        val finished = AtomicInteger()
        val closing = CompletableFuture<Unit>()
        work.step = Mono.fromFuture(closing, true).delayElement(Duration.ofMillis(300))
            .doOnNext { finished.incrementAndGet() }
        val instance = start {
            beanFactory.registerScope("refresh", SimpleThreadScope())
            registerBean("job", job, BeanDefinitionCustomizer { it.scope = "refresh" })
        }
        instance.whileStopping { closing.complete(Unit) }
        instance.context.getBean("job")
        instance.trigger()
        awaitRuns(1)

        instance.context.close()

        assertThat(finished).hasValue(1)
    }
}
