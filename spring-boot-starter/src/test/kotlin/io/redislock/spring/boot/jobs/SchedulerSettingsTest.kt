package io.redislock.spring.boot.jobs

import io.lettuce.core.RedisClient
import io.lettuce.core.ScanArgs
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.Locked
import io.redislock.testsupport.Await
import java.time.Clock
import java.time.Duration
import java.time.ZoneOffset
import java.time.ZonedDateTime
import java.util.Properties
import java.util.TimeZone
import java.util.concurrent.CopyOnWriteArrayList
import java.util.concurrent.Executors
import java.util.concurrent.TimeUnit
import java.util.concurrent.atomic.AtomicInteger
import java.util.function.Supplier
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.springframework.context.support.PropertySourcesPlaceholderConfigurer
import org.springframework.scheduling.annotation.Scheduled
import org.springframework.scheduling.annotation.SchedulingConfigurer
import reactor.core.publisher.Mono
import reactor.core.scheduler.Schedulers

/** The schedule, its zone and the time are those of Spring's scheduler. */
@Tag("versions")
internal class SchedulerSettingsTest : JobInstances() {
    open class WithoutZone(private val work: Work) {
        @Scheduled(cron = CRON)
        @Locked("'job'")
        open fun run(): Mono<Void> = work.run("job")
    }

    open class OnAnotherScheduler(private val work: Work) {
        @Scheduled(cron = CRON, scheduler = "other")
        @Locked("'job'")
        open fun run(): Mono<Void> = work.run("job")
    }

    open class WithDefaultCron(private val work: Work) {
        @Scheduled(cron = "\${own.cron:0 0 0 1 1 *}", zone = "UTC")
        @Locked("'job'")
        open fun run(): Mono<Void> = work.run("job")
    }

    private val zone = ZoneOffset.ofHoursMinutes(5, 15)
    private val tickInZone = tick.withZoneSameInstant(zone)
    private val cronInZone = listOf("cron=0 ${tickInZone.minute} ${tickInZone.hour} * * *")

    @Test
    fun zoneIsThatOfTheSchedulersClock() {
        val instance = start(WithoutZone::class.java, properties = cronInZone)
        instance.clock = Clock.system(zone)

        instance.trigger()

        awaitClaimOf(tick)
    }

    @Test
    fun schedulerMayComeFromAConfigurer() {
        val chosen = Instance().apply { clock = Clock.system(zone) }
        start(WithoutZone::class.java, properties = cronInZone) {
            beanFactory.registerSingleton("configurer", SchedulingConfigurer { it.setScheduler(chosen) })
        }

        chosen.trigger()

        awaitClaimOf(tick)
    }

    @Test
    fun schedulerMayBeNamedInTheAnnotation() {
        val chosen = Instance().apply { clock = Clock.system(zone) }
        start(OnAnotherScheduler::class.java, properties = cronInZone) {
            beanFactory.registerSingleton("other", chosen)
        }

        chosen.trigger()

        awaitClaimOf(tick)
    }

    @Test
    fun defaultZoneMayBeSetAfterTheJobsBean() {
        val original = TimeZone.getDefault()
        AutoCloseable { TimeZone.setDefault(original) }.closedAfterwards()
        val late = lazy {
            TimeZone.setDefault(TimeZone.getTimeZone(zone))
            Instance()
        }
        start(WithoutZone::class.java, properties = cronInZone) {
            beanFactory.registerSingleton("configurer", SchedulingConfigurer { it.setScheduler(late.value) })
        }

        late.value.trigger()

        awaitClaimOf(tick)
    }

    @Test
    fun timeIsThatOfTheSchedulersClock() {
        val instance = start(OfMono::class.java)
        instance.clock = Clock.offset(Clock.systemUTC(), Duration.ofDays(-3))

        instance.trigger()

        awaitClaimOf(tick.minusDays(3))
    }

    @Test
    fun cronMayComeFromAConfigurerWithItsOwnProperties() {
        val configurer = PropertySourcesPlaceholderConfigurer()
        configurer.setProperties(Properties().apply { put("own.cron", "0 0 ${tick.hour} * * *") })

        start(WithDefaultCron::class.java) {
            registerBean(PropertySourcesPlaceholderConfigurer::class.java, Supplier { configurer })
        }.trigger()

        awaitClaimOf(tick)
    }

    @Test
    fun applicationFindsNoConfigurerOfOurs() {
        val instance = start(OfMono::class.java)

        assertThat(instance.context.getBeanNamesForType(SchedulingConfigurer::class.java)).containsExactly("triggers")
    }

    @Test
    @Tag("slow")
    fun tickOutlastsAQueueOfTheLocksSchedulerThatIsLongerThanItsClaim() {
        val pool = Executors.newSingleThreadScheduledExecutor { Thread(it, "busy") }
        AutoCloseable(pool::shutdownNow).closedAfterwards()
        val busy = Schedulers.fromExecutor { pool.schedule(it, 3500, TimeUnit.MILLISECONDS) }
        val client = RedisClient.create(redis.uri()).closedAfterwards()
        val threads = CopyOnWriteArrayList<String>()
        work.step = Mono.fromCallable { threads.add(Thread.currentThread().name) }
        val instances = List(3) {
            val locks = ReactiveRedisLocks.builder(client).scheduler(busy).build()
            AutoCloseable { locks.close().block() }.closedAfterwards()
            start(OfMono::class.java) {
                beanFactory.registerSingleton("locks", locks)
                aroundEachRun { job -> job.also { threads.add(Thread.currentThread().name) } }
            }
        }

        instances.forEach(Instance::trigger)

        Await.until("each has an outcome") { instances.all { it.outcomes().isNotEmpty() } }
        assertThat(instances.flatMap(Instance::outcomes)).containsExactlyInAnyOrder("ran", "elsewhere", "elsewhere")
        assertThat(threads).containsExactly("busy", "busy")
    }

    @Test
    fun tickQueuesOnTheLocksSchedulerOnlyForItsAdviceAndItsWork() {
        val passes = AtomicInteger()
        val counting = Schedulers.fromExecutor {
            passes.incrementAndGet()
            Thread(it, "configured").start()
        }
        val locks = ReactiveRedisLocks.builder(RedisClient.create(redis.uri()).closedAfterwards()).scheduler(counting)
            .build()
        AutoCloseable { locks.close().block() }.closedAfterwards()
        val seen = CopyOnWriteArrayList<String>()
        val note: (String) -> Unit = { seen += "$it ${passes.get()} ${Thread.currentThread().name}" }
        work.step = Mono.fromCallable { note("work") }
            .then(locks.withLock("item") { Mono.fromCallable { note("nested") } })
        val instance = start(OfMono::class.java) {
            beanFactory.registerSingleton("locks", locks)
            aroundEachRun { job -> job.also { note("advice") } }
        }

        instance.trigger()

        instance.awaitOutcomes("ran")
        assertThat(seen).containsExactly("advice 1 configured", "work 2 configured", "nested 3 configured")
    }

    private fun awaitClaimOf(expected: ZonedDateTime) {
        awaitRuns(1)
        RedisClient.create(redis.uri()).use { client ->
            assertThat(client.connect().sync().scan(ScanArgs().match("job:tick:*").limit(1000)).keys).isNotEmpty()
                .allMatch { it.endsWith(":${expected.toInstant()}") }
        }
    }
}
