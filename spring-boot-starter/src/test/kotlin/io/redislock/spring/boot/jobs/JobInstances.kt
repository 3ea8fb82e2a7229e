package io.redislock.spring.boot.jobs

import io.micrometer.core.instrument.simple.SimpleMeterRegistry
import io.micrometer.observation.Observation
import io.micrometer.observation.ObservationHandler
import io.micrometer.observation.ObservationRegistry
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.RedisLockAutoConfiguration
import io.redislock.testsupport.Await
import io.redislock.testsupport.EmbeddedRedis
import java.time.ZoneOffset
import java.time.ZonedDateTime
import java.time.temporal.ChronoUnit.HOURS
import java.util.concurrent.CompletableFuture
import java.util.concurrent.CopyOnWriteArrayList
import java.util.concurrent.ScheduledFuture
import java.util.concurrent.atomic.AtomicInteger
import java.util.function.Supplier
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.reactor.awaitSingleOrNull
import org.aopalliance.intercept.MethodInterceptor
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.springframework.aop.Advisor
import org.springframework.aop.support.NameMatchMethodPointcutAdvisor
import org.springframework.beans.factory.config.BeanDefinition
import org.springframework.beans.factory.config.BeanDefinitionCustomizer
import org.springframework.boot.autoconfigure.ImportAutoConfiguration
import org.springframework.boot.test.util.TestPropertyValues
import org.springframework.context.ApplicationEvent
import org.springframework.context.ApplicationListener
import org.springframework.context.annotation.AnnotationConfigApplicationContext
import org.springframework.context.event.ContextClosedEvent
import org.springframework.scheduling.TaskScheduler
import org.springframework.scheduling.Trigger
import org.springframework.scheduling.annotation.EnableScheduling
import org.springframework.scheduling.annotation.Scheduled
import org.springframework.scheduling.annotation.SchedulingConfigurer
import org.springframework.scheduling.concurrent.ConcurrentTaskScheduler
import org.springframework.scheduling.config.ScheduledTaskRegistrar
import org.springframework.scheduling.support.CronTrigger
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono

/** Each instance is a context whose scheduler the test triggers. The cron's tick lies half a day back. */
internal abstract class JobInstances {
    class Work {
        val runs = CopyOnWriteArrayList<String>()
        val unfinished = AtomicInteger()

        @Volatile
        var step: Mono<*> = Mono.empty<Unit>()

        fun run(name: String): Mono<Void> = Mono.defer {
            runs.add(name)
            Mono.using(unfinished::incrementAndGet, { step.then() }, { unfinished.decrementAndGet() })
        }
    }

    /** Spring observes each trigger until its publisher has ended. */
    class Triggers :
        SchedulingConfigurer,
        ObservationHandler<Observation.Context> {
        val unfinished = AtomicInteger()

        override fun configureTasks(tasks: ScheduledTaskRegistrar) {
            val registry = ObservationRegistry.create()
            registry.observationConfig().observationHandler(this)
            tasks.setObservationRegistry(registry)
        }

        override fun supportsContext(context: Observation.Context) = true

        override fun onStart(context: Observation.Context) {
            context.put(Triggers::class.java, this)
            unfinished.incrementAndGet()
        }

        /** A cancel can follow the end, and stops the observation again. */
        override fun onStop(context: Observation.Context) {
            if (context.remove(Triggers::class.java) != null) unfinished.decrementAndGet()
        }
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

    @EnableScheduling
    @ImportAutoConfiguration(RedisLockAutoConfiguration::class)
    open class Application

    class Instance : ConcurrentTaskScheduler(null) {
        val context = AnnotationConfigApplicationContext()
        val meters = SimpleMeterRegistry()
        val locks: ReactiveRedisLocks get() = context.getBean(ReactiveRedisLocks::class.java)
        private val tasks = CopyOnWriteArrayList<Runnable>()

        override fun schedule(task: Runnable, trigger: Trigger): ScheduledFuture<*>? {
            check(trigger is CronTrigger) { "An application's scheduler may rely on getting only its own jobs" }
            tasks.add(task)
            return null
        }

        fun trigger() = tasks.forEach(Runnable::run)

        /** Lists each outcome as often as it was counted. */
        fun outcomes(): List<String> = meters.find("redislock.ticks").counters()
            .flatMap { counter -> List(counter.count().toInt()) { counter.id.getTag("outcome")!! } }

        fun awaitOutcomes(vararg expected: String) {
            Await.until("${expected.toList()} is counted") { outcomes().size >= expected.size }
            assertThat(outcomes()).containsExactlyInAnyOrder(*expected)
        }

        fun awaitWaitingForItsKey() = Await.until("the tick waits") { locks.inUse().waiting().isNotEmpty() }

        /** Spring publishes the event before it waits for anything. */
        fun whileStopping(action: () -> Unit) = context.addApplicationListener(
            ApplicationListener<ApplicationEvent> { event -> if (event is ContextClosedEvent) action() },
        )

        fun closeInBackground(): CompletableFuture<Void> = CompletableFuture.runAsync(context::close, ::startThread)

        private fun startThread(task: Runnable) = Thread(task).start()
    }

    protected val work = Work()
    private val triggers = Triggers()
    private val resources = mutableListOf<AutoCloseable>()
    protected val redis by lazy { EmbeddedRedis.start().closedAfterwards() }

    @AfterEach
    fun close() = resources.asReversed().forEach(AutoCloseable::close)

    protected fun <T : AutoCloseable> T.closedAfterwards() = also(resources::add)

    /** No further run can begin once every trigger has ended or is inside the work. */
    protected fun awaitRuns(count: Int) {
        Await.until("the job has run $count times") { work.runs.size >= count }
        Await.until("no trigger is undecided") { triggers.unfinished.get() <= work.unfinished.get() }
        assertThat(work.runs).hasSize(count)
    }

    protected fun start(
        vararg jobs: Class<*>,
        properties: List<String> = emptyList(),
        beans: (AnnotationConfigApplicationContext.() -> Unit)? = null,
    ) = Instance().also { instance ->
        val uri = redis.uri()
        with(instance.context.closedAfterwards()) {
            TestPropertyValues.of("cron=0 0 ${tick.hour} * * *", "redislock.connection.url=$uri")
                .and(*properties.toTypedArray()).applyTo(this)
            beanFactory.registerSingleton("work", work)
            beanFactory.registerSingleton("triggers", triggers)
            beanFactory.registerSingleton("meters", instance.meters)
            registerBean("taskScheduler", TaskScheduler::class.java, Supplier { instance })
            beans?.invoke(this)
            register(Application::class.java, *jobs)
            refresh()
        }
    }

    protected fun AnnotationConfigApplicationContext.adviseOutsideTheLock(advice: MethodInterceptor) {
        val advisor = NameMatchMethodPointcutAdvisor(advice).apply {
            setMappedName("run")
            setClassFilter { it != Work::class.java }
            order = 0
        }
        val infrastructure = BeanDefinitionCustomizer { it.role = BeanDefinition.ROLE_INFRASTRUCTURE }
        registerBean(Advisor::class.java, Supplier { advisor }, infrastructure)
    }

    /** Applies the advice for each subscription, to a job that returns a `Mono`. */
    protected fun AnnotationConfigApplicationContext.aroundEachRun(advice: (Mono<*>) -> Mono<*>) =
        adviseOutsideTheLock { call -> Mono.defer { advice(call.proceed() as Mono<*>) } }

    companion object {
        const val CRON = "\${cron}"
        val tick: ZonedDateTime = ZonedDateTime.now(ZoneOffset.UTC).minusHours(12).truncatedTo(HOURS)
    }
}
