package io.redislock.spring.boot.jobs

import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.testsupport.Await
import io.redislock.testsupport.FaultProxy
import java.time.Clock
import java.time.Duration
import java.util.concurrent.atomic.AtomicBoolean
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.mockito.Mockito.doReturn
import org.mockito.Mockito.mock
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import org.springframework.scheduling.annotation.Scheduled
import reactor.core.publisher.Mono

/** A tick that nobody runs must not pass for one that ran elsewhere, or was skipped on purpose. */
@ExtendWith(OutputCaptureExtension::class)
internal class SilentMissesTest : JobInstances() {
    open class WithoutZone(private val work: Work) {
        @Scheduled(cron = CRON)
        @Locked("'job'")
        open fun run(): Mono<Void> = work.run("job")
    }

    /** The scheduler triggers each second of an hour that, in the zone of its clock, lies half a day back. */
    @Test
    fun thirdTriggerForOneTickIsAMissThatNamesTheZone(log: CapturedOutput) {
        val instance = start(WithoutZone::class.java, properties = listOf("cron=* * ${tick.hour} * * *"))
        instance.clock = Clock.systemUTC()
        repeat(2) { instance.triggerAndAwaitOutcome() }
        assertThat(FlushedLog.read(log)).doesNotContain("zone")

        repeat(2) { instance.triggerAndAwaitOutcome() }

        instance.awaitOutcomes("ran", "elsewhere", "missed", "missed")
        assertThat(FlushedLog.read(log).lines().filter { "zone" in it }).singleElement().asString()
            .contains("ERROR", WithoutZone::class.java.name + ".run")
    }

    @Test
    fun triggersForAnotherTickBeginTheCountAnew() {
        val instance = start(OfMono::class.java)
        val clock = mock(Clock::class.java)
        instance.clock = clock

        for (day in 0L..1L) {
            doReturn(tick.plusDays(day).toInstant()).`when`(clock).instant()
            repeat(2) { instance.triggerAndAwaitOutcome() }
        }

        instance.awaitOutcomes("ran", "elsewhere", "ran", "elsewhere")
    }

    @Test
    fun severalCronsMayTriggerOneTickAsOftenAsTheyLike(log: CapturedOutput) {
        val instance = start(CronTicksTest.WithTwoCrons::class.java)

        repeat(2) { instance.trigger() }

        instance.awaitOutcomes("ran", "elsewhere", "elsewhere", "elsewhere")
        assertThat(FlushedLog.read(log)).doesNotContain("zone")
    }

    @Test
    @Tag("slow")
    fun jobThatSkipsMissesATickWhoseWinnerVanishesWithTheLock(log: CapturedOutput) {
        val proxy = FaultProxy.to(redis).closedAfterwards()
        val gone = AtomicBoolean()
        proxy.answerWithError("ERR gone", false) { command ->
            val life = command.substringAfterLast(' ').toLongOrNull() ?: 0
            if (":tick:" in command && life > Duration.ofHours(1).toMillis()) gone.set(true)
            gone.get()
        }
        val job = TickTakeoverTest.Skipping::class.java
        val winner = start(job, properties = listOf("redislock.connection.url=${proxy.uri()}"))
        val other = start(job)
        AutoCloseable(proxy::reset).closedAfterwards()
        winner.trigger()
        Await.until("the winner has its lock, and tries to make its claim final", gone::get)

        other.trigger()

        other.awaitOutcomes("missed")
        assertThat(work.runs).isEmpty()
        assertThat(FlushedLog.read(log)).contains("has missed the tick")
    }

    private fun Instance.triggerAndAwaitOutcome() {
        val before = outcomes().size
        trigger()
        Await.until("the trigger has an outcome") { outcomes().size > before }
    }
}
