package io.redislock.spring.boot.jobs

import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.support.FlushedLog
import java.util.concurrent.atomic.AtomicInteger
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.boot.autoconfigure.AutoConfigurationPackages
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import org.springframework.scheduling.annotation.Scheduled
import reactor.core.publisher.Mono

/** Two versions of a job run side by side, or two services share a Redis. */
@ExtendWith(OutputCaptureExtension::class)
internal class JobDeploymentTest : JobInstances() {
    open class Renamed(private val work: Work) {
        @Scheduled(cron = CRON, zone = "UTC")
        @Locked("'job'")
        open fun renamed(): Mono<Void> = work.run("renamed")
    }

    object OtherService {
        open class OfMono(private val work: Work) {
            @Scheduled(cron = CRON, zone = "UTC")
            @Locked("'job'")
            open fun run(): Mono<Void> = work.run("other")
        }
    }

    @ParameterizedTest
    @ValueSource(strings = ["0 0 %d * * ?", "0 0 %d * * MON-SUN"])
    fun tickRunsOnceWhileTheCronsTextChanges(edited: String, log: CapturedOutput) {
        val advised = AtomicInteger()
        val versions = listOf(emptyList(), listOf("cron=" + edited.format(tick.hour))).map { properties ->
            start(OfMono::class.java, properties = properties) {
                aroundEachRun { job -> job.also { advised.incrementAndGet() } }
            }
        }

        repeat(2) {
            versions.forEach(Instance::trigger)
            awaitRuns(1)
        }

        assertThat(advised).hasValue(1)
        assertThat(FlushedLog.read(log)).doesNotContain("has left its tick", "missed")
    }

    @Test
    fun tickRunsOnceWhileTheMethodIsRenamedAndCountsUnderOneName() {
        val (old, new) = listOf(OfMono::class.java, Renamed::class.java).map { start(it, properties = named("shop")) }

        old.trigger()
        awaitRuns(1)
        new.trigger()

        new.awaitOutcomes("elsewhere")
        assertThat(work.runs).hasSize(1)
        assertThat(new.meters.get("redislock.ticks").counters().single { it.count() > 0 }.id.getTag("task"))
            .isEqualTo(OfMono::class.java.name + ".run")
    }

    @Test
    fun jobsWhoseClassesShareOnlyTheirSimpleNameBothRun() {
        start(OfMono::class.java).trigger()
        start(OtherService.OfMono::class.java, properties = listOf("cron=0 0 ${tick.hour} * * ?")).trigger()

        awaitRuns(2)
    }

    @Test
    fun servicesThatShareAJobsClassButNotItsCronBothRun() {
        start(OfMono::class.java, properties = named("shop")).trigger()
        start(OfMono::class.java, properties = named("billing") + "cron=0 0 ${tick.hour} * * ?").trigger()

        awaitRuns(2)
    }

    @Test
    fun servicesWithoutANameAreToldApartByTheirPackages() {
        start(OfMono::class.java) { AutoConfigurationPackages.register(this, "shop") }.trigger()
        start(OfMono::class.java, properties = listOf("cron=0 0 ${tick.hour} * * ?")) {
            AutoConfigurationPackages.register(this, "billing")
        }.trigger()

        awaitRuns(2)
    }

    @Test
    fun adviceMayRunTheWorkForSeveralTenantsAtOnce() {
        val instance = start(OfMono::class.java) { aroundEachRun { job -> Mono.`when`(job, job, job) } }

        instance.trigger()

        awaitRuns(3)
        instance.awaitOutcomes("ran")
    }

    @Test
    fun loserWarnsOnceIfAnotherServiceTakesItsTicks(log: CapturedOutput) {
        val (shop, secondShop, billing) = listOf("shop", "shop", "billing").map {
            start(OfMono::class.java, properties = named(it))
        }
        shop.trigger()
        awaitRuns(1)

        repeat(2) { listOf(secondShop, billing).forEach(Instance::trigger) }

        listOf(secondShop, billing).forEach { it.awaitOutcomes("elsewhere", "elsewhere") }
        val job = OfMono::class.java.name + ".run"
        assertThat(FlushedLog.read(log)).containsOnlyOnce("has left its tick")
            .contains("The job billing/$job has left its tick ${tick.toInstant()} to shop/$job", "key-prefix")
    }

    private fun named(application: String) = listOf("spring.application.name=$application")
}
