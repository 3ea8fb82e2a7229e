package io.redislock.spring.boot.jobs

import io.lettuce.core.RedisClient
import io.lettuce.core.ScanArgs
import io.redislock.LockNotAcquiredException
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import java.time.Duration
import java.util.concurrent.CompletableFuture
import java.util.function.Supplier
import org.aopalliance.intercept.MethodInterceptor
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import org.springframework.scheduling.annotation.Scheduled
import reactor.core.publisher.Mono

/** One instance runs each tick. */
@ExtendWith(OutputCaptureExtension::class)
internal class CronTicksTest : JobInstances() {
    open class WithTwoCrons(private val work: Work) {
        @Scheduled(cron = CRON, zone = "UTC")
        @Scheduled(cron = "0 0 0 29 2 *", zone = "UTC")
        @Locked("'job'")
        open fun run(): Mono<Void> = work.run("job")
    }

    open class Hourly(private val work: Work) {
        @Scheduled(cron = "0 0 * * * *")
        @Locked("'job'")
        open fun run(): Mono<Void> = work.run("hourly")
    }

    open class Calling(private val other: OfMono) {
        @Scheduled(cron = CRON, zone = "UTC")
        open fun run(): Mono<Void> = other.run()
    }

    @ParameterizedTest
    @ValueSource(classes = [OfMono::class, OfFlux::class, Suspending::class, OfFlow::class, WithTwoCrons::class])
    fun oneInstanceRunsATickHoweverLateTheOthersAre(job: Class<*>, log: CapturedOutput) {
        val (first, second, late) = List(3) { start(job) }

        first.trigger()
        second.trigger()
        awaitRuns(1)
        late.trigger()

        awaitRuns(1)
        assertThat(FlushedLog.read(log)).doesNotContain("Unexpected error", "missed")
    }

    @ParameterizedTest
    @ValueSource(classes = [OfMono::class, OfFlux::class, Suspending::class, OfFlow::class])
    fun inMemoryToo(job: Class<*>) {
        val locks = InMemoryLocks()
        val instance = start(job) { registerBean(InMemoryLocks::class.java, Supplier { locks }) }

        repeat(2) { instance.trigger() }

        awaitRuns(1)
    }

    @Test
    fun runByHandIsNeverSkippedAndCostsNoTick() {
        val instance = start(OfMono::class.java)
        val job = instance.context.getBean(OfMono::class.java)
        val end = CompletableFuture<Unit>()
        work.step = Mono.fromFuture(end)
        job.run().subscribe()
        Await.until("it runs") { work.runs.size == 1 }

        instance.trigger()
        Await.until("the tick waits") { instance.locks.inUse().waiting().isNotEmpty() }
        end.complete(Unit)
        awaitRuns(2)
        job.run().block(Await.PATIENCE)

        assertThat(work.runs).hasSize(3)
    }

    @Test
    fun jobsWithOneKeyAndOtherCronsBothRun() {
        start(OfMono::class.java, Hourly::class.java).trigger()

        awaitRuns(2)
    }

    @Test
    fun jobThatCallsAnotherUsesNoneOfItsTicks() {
        val instance = start(OfMono::class.java, Calling::class.java)

        repeat(2) { instance.trigger() }

        awaitRuns(3)
    }

    @Test
    fun tickThatWaitsInVainIsLoggedAndNeverRun(log: CapturedOutput) {
        val instance = start(OfMono::class.java, properties = listOf("redislock.wait-at-most=200ms"))
        val rival = instance.locks.acquire("job").block()!!

        instance.trigger()
        Await.until("it is logged") { "has missed the tick" in FlushedLog.read(log) }
        val byHand = instance.context.getBean(OfMono::class.java).run().toFuture()
        assertThat(byHand).failsWithin(Await.PATIENCE).withThrowableThat()
            .withCauseInstanceOf(LockNotAcquiredException::class.java)
        rival.release().block()
        instance.trigger()

        awaitRuns(0)
    }

    @Test
    fun tickNeverWaitsBeyondTheNext(log: CapturedOutput) {
        val instance = start(OfMono::class.java, properties = listOf("cron=* * * * * *", "redislock.wait-at-most=1h"))
        instance.locks.acquire("job").block()

        instance.trigger()

        Await.until("it is logged") { "has missed the tick" in FlushedLog.read(log) }
    }

    @Test
    fun retryAdviceOnAnotherThreadRepeatsTheRun() {
        val retry = MethodInterceptor { call ->
            Mono.delay(Duration.ofMillis(1)).flatMap { call.proceed() as Mono<*> }.retry(1)
        }
        work.step = Mono.fromRunnable<Unit> { check(work.runs.size > 1) }

        repeat(2) {
            start(OfMono::class.java) { adviseOutsideTheLock(retry) }.trigger()
            awaitRuns(2)
        }
    }

    @Test
    fun claimIsKeysThatExpireAndShowInNoMeterOfLocks() {
        val instance = start(OfMono::class.java, properties = listOf("redislock.fenced=true"))

        repeat(2) { instance.trigger() }

        awaitRuns(1)
        assertThat(instance.meters.get("redislock.acquire").timers().sumOf { it.count() }).isEqualTo(1)
        RedisClient.create(redis.uri()).use { client ->
            val commands = client.connect().sync()
            val keys = commands.scan(ScanArgs().match("*:tick:*Z").limit(1000)).keys
            val byMethod = "job:tick:/${OfMono::class.java.name}.run:${tick.toInstant()}"
            assertThat(keys).hasSize(2).contains(byMethod)
            assertThat((keys - byMethod).single()).matches("job:tick:\\p{XDigit}+:${tick.toInstant()}")
            keys.forEach { assertThat(Duration.ofSeconds(commands.ttl(it)).toHours()).isBetween(10, 12) }
        }
    }

    @Test
    fun shutdownWaitsForATickThatItsInstanceHasClaimed() {
        val (closing, other) = List(2) { start(OfMono::class.java) }
        val rival = other.locks.acquire("job").block()!!
        val locks = closing.locks
        closing.trigger()
        Await.until("the tick waits") { locks.inUse().waiting().isNotEmpty() }

        val closed = CompletableFuture.runAsync(closing.context::close)
        Await.until("it drains") { locks.take("probe", "x", Duration.ofMillis(1)).onErrorComplete().block() == null }
        rival.release().block()

        assertThat(closed).succeedsWithin(Await.PATIENCE)
        assertThat(work.runs).hasSize(1)
    }

    @Tag("slow")
    @ParameterizedTest
    @ValueSource(booleans = [false, true])
    fun tickRidesOutAnOutage(frozen: Boolean) {
        val impatient = listOf("redislock.command-timeout=300ms", "redislock.wait-at-most=30s")
        val both = List(2) { start(OfMono::class.java, properties = impatient) }

        if (frozen) redis.pause() else redis.kill()
        both.forEach(Instance::trigger)
        repeat(2) { both.forEach { it.locks.query("probe").onErrorComplete().block() } }
        if (frozen) redis.resume() else redis.restart()

        awaitRuns(1)
    }

    @Test
    @Tag("slow")
    fun shutdownWaitsForAClaimWhoseReplyIsLate() {
        val instance = start(OfMono::class.java, properties = listOf("redislock.command-timeout=300ms"))
        val locks = instance.locks
        redis.pause()
        instance.trigger()

        val closed = CompletableFuture.runAsync(instance.context::close)
        repeat(3) { locks.query("probe").onErrorComplete().block() }
        redis.resume()

        assertThat(closed).succeedsWithin(Await.PATIENCE)
        assertThat(work.runs).hasSize(1)
    }
}
