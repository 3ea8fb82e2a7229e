package io.redislock.spring.boot.jobs

import io.lettuce.core.RedisClient
import io.lettuce.core.ScanArgs
import io.micrometer.core.instrument.simple.SimpleMeterRegistry
import io.redislock.LockNotAcquiredException
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.RedisLockAutoConfiguration
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import io.redislock.testsupport.EmbeddedRedis
import java.time.Duration
import java.time.ZoneOffset
import java.time.ZonedDateTime
import java.time.temporal.ChronoUnit.HOURS
import java.util.concurrent.CompletableFuture
import java.util.concurrent.CopyOnWriteArrayList
import java.util.concurrent.ScheduledFuture
import java.util.function.Supplier
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.reactor.awaitSingleOrNull
import org.aopalliance.intercept.MethodInterceptor
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.aop.Advisor
import org.springframework.aop.support.NameMatchMethodPointcutAdvisor
import org.springframework.beans.factory.config.BeanDefinition
import org.springframework.beans.factory.config.BeanDefinitionCustomizer
import org.springframework.boot.autoconfigure.ImportAutoConfiguration
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import org.springframework.boot.test.util.TestPropertyValues
import org.springframework.context.annotation.AnnotationConfigApplicationContext
import org.springframework.scheduling.TaskScheduler
import org.springframework.scheduling.Trigger
import org.springframework.scheduling.annotation.EnableScheduling
import org.springframework.scheduling.annotation.Scheduled
import org.springframework.scheduling.concurrent.ConcurrentTaskScheduler
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono

/** Each instance is a context whose scheduler the test triggers. The cron's tick lies half a day back. */
@ExtendWith(OutputCaptureExtension::class)
internal class CronTicksTest {
    class Work {
        val runs = CopyOnWriteArrayList<String>()

        @Volatile
        var step: Mono<*> = Mono.empty<Unit>()

        fun run(name: String): Mono<Void> = Mono.defer { step.doOnSubscribe { runs.add(name) }.then() }
    }

    open class OfMono(private val work: Work) {
        @Scheduled(cron = CRON, zone = "UTC")
        @Locked("'job'")
        open fun run(): Mono<Void> = work.run("job")
    }

    open class OfFlux(private val work: Work) {
        @Scheduled(cron = CRON, zone = "UTC")
        @Locked(keys = ["'job'", "'other'"])
        open fun run(): Flux<Int> = Flux.range(0, 3).concatWith(work.run("job").cast(Int::class.javaObjectType))
    }

    open class Suspending(private val work: Work) {
        @Scheduled(cron = CRON, zone = "UTC")
        @Locked("'job'")
        open suspend fun run() {
            work.run("job").awaitSingleOrNull()
        }
    }

    open class OfFlow(private val work: Work) {
        @Scheduled(cron = CRON, zone = "UTC")
        @Locked("'job'")
        open fun run(): Flow<Int> = flow {
            emit(1)
            work.run("job").awaitSingleOrNull()
        }
    }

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

    @EnableScheduling
    @ImportAutoConfiguration(RedisLockAutoConfiguration::class)
    open class Application

    private class Instance : ConcurrentTaskScheduler(null) {
        val context = AnnotationConfigApplicationContext()
        val tasks = CopyOnWriteArrayList<Runnable>()
        val locks: ReactiveRedisLocks get() = context.getBean(ReactiveRedisLocks::class.java)

        override fun schedule(task: Runnable, trigger: Trigger): ScheduledFuture<*>? = null.also { tasks.add(task) }

        fun trigger() = tasks.forEach(Runnable::run)
    }

    private val work = Work()
    private val meters = SimpleMeterRegistry()
    private val instances = mutableListOf<Instance>()
    private val server = lazy { EmbeddedRedis.start() }
    private val redis by server

    @AfterEach
    fun close() {
        instances.forEach { it.context.close() }
        if (server.isInitialized()) redis.close()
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
        val advisor = NameMatchMethodPointcutAdvisor(retry).apply {
            setMappedName("run")
            setClassFilter(OfMono::class.java::isAssignableFrom)
            order = 0
        }
        val infrastructure = BeanDefinitionCustomizer { it.role = BeanDefinition.ROLE_INFRASTRUCTURE }
        work.step = Mono.fromRunnable<Unit> { check(work.runs.size > 1) }

        repeat(2) {
            start(OfMono::class.java) { registerBean(Advisor::class.java, Supplier { advisor }, infrastructure) }
                .trigger()
            awaitRuns(2)
        }
    }

    @Test
    fun claimIsAKeyThatExpiresAndShowsInNoMeter() {
        val instance = start(OfMono::class.java, properties = listOf("redislock.fenced=true"))

        repeat(2) { instance.trigger() }

        awaitRuns(1)
        assertThat(meters.get("redislock.acquire").timers().sumOf { it.count() }).isEqualTo(1)
        RedisClient.create(redis.uri()).use { client ->
            val commands = client.connect().sync()
            val claim = commands.scan(ScanArgs().match("*:tick:*").limit(1000)).keys.single()
            assertThat(claim).matches("job:tick:\\p{XDigit}+:${tick.toInstant()}")
            assertThat(Duration.ofSeconds(commands.ttl(claim))).isBetween(Duration.ofHours(10), Duration.ofHours(13))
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

    /** A run that was not meant to happen would have begun within the pause. */
    private fun awaitRuns(count: Int) {
        Await.until("the job has run $count times") { work.runs.size >= count }
        Thread.sleep(300)
        assertThat(work.runs).hasSize(count)
    }

    private fun start(
        vararg jobs: Class<*>,
        properties: List<String> = emptyList(),
        beans: (AnnotationConfigApplicationContext.() -> Unit)? = null,
    ) = Instance().also { instance ->
        instances.add(instance)
        with(instance.context) {
            TestPropertyValues.of("cron=0 0 ${tick.hour} * * *", "redislock.connection.url=${redis.uri()}")
                .and(*properties.toTypedArray()).applyTo(this)
            beanFactory.registerSingleton("work", work)
            beanFactory.registerSingleton("meters", meters)
            registerBean("taskScheduler", TaskScheduler::class.java, Supplier { instance })
            beans?.invoke(this)
            register(Application::class.java, *jobs)
            refresh()
        }
    }

    private companion object {
        const val CRON = "\${cron}"
        val tick: ZonedDateTime = ZonedDateTime.now(ZoneOffset.UTC).minusHours(12).truncatedTo(HOURS)
    }
}
