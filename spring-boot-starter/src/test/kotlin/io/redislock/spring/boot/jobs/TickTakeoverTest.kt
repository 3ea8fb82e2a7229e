package io.redislock.spring.boot.jobs

import io.lettuce.core.RedisClient
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.Locked
import io.redislock.testsupport.Await
import io.redislock.testsupport.EmbeddedRedis
import io.redislock.testsupport.FaultProxy
import java.time.Duration
import java.util.concurrent.CompletableFuture
import java.util.concurrent.atomic.AtomicInteger
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.scheduling.annotation.Scheduled
import reactor.core.publisher.Mono

/** A claim is provisional until the work begins. */
@Tag("versions")
internal class TickTakeoverTest : JobInstances() {
    open class Skipping(private val work: Work) {
        @Scheduled(cron = CRON, zone = "UTC")
        @Locked("'job'", skipIfBusy = true)
        open fun run(): Mono<Void> = work.run("job")
    }

    /** Each key has its own claims, so one tick can be tried many times. */
    open class WithChangingKey(private val work: Work) {
        @Scheduled(cron = CRON, zone = "UTC")
        @Locked("'job:' + T(io.redislock.spring.boot.jobs.TickTakeoverTest.WithChangingKey).ROUND.get()")
        open fun run(): Mono<Void> = work.run("job")

        companion object {
            @JvmField
            val ROUND = AtomicInteger()
        }
    }

    private val advised = AtomicInteger()

    @ParameterizedTest
    @ValueSource(classes = [OfMono::class, Skipping::class])
    fun tickThatAStandbyDeclinesRunsElsewhere(job: Class<*>) {
        val decision = CompletableFuture<Unit>()
        val standby = start(job) { aroundEachRun { Mono.fromFuture(decision).counted() } }
        val active = start(job)

        standby.trigger()
        Await.until("the standby has the claim") { advised.get() == 1 }
        active.trigger()
        decision.complete(Unit)

        awaitRuns(1)
        active.awaitOutcomes("ran")
        standby.awaitOutcomes("elsewhere")
        assertThat(advised).hasValue(1)
    }

    @Test
    fun loserRunsNoAdviceAndDelaysNoShutdown() {
        val winner = start(OfMono::class.java, properties = PATIENT)
        val loser = start(OfMono::class.java, properties = PATIENT) { aroundEachRun { it.counted() } }
        val rival = winner.locks.acquire("job").block()!!
        winner.trigger()
        winner.awaitWaitingForItsKey()

        loser.trigger()

        assertThat(loser.closeInBackground()).succeedsWithin(WELL_WITHIN_THE_DRAIN)
        rival.release().block()
        awaitRuns(1)
        assertThat(advised).hasValue(0)
    }

    @Test
    fun stoppingInstanceLeavesATickToAHealthyOne() {
        val (stopping, healthy) = List(2) { start(OfMono::class.java) }
        stopping.whileStopping {
            stopping.trigger()
            Thread.sleep(200) // it would have claimed by now
            healthy.trigger()
        }

        assertThat(stopping.closeInBackground()).succeedsWithin(WELL_WITHIN_THE_DRAIN)

        awaitRuns(1)
        healthy.awaitOutcomes("ran")
        stopping.awaitOutcomes("elsewhere")
    }

    @Test
    @Tag("slow")
    fun onlyInstanceRunsATickThatComesWhileItStops() {
        val only = start(OfMono::class.java)
        only.whileStopping(only::trigger)

        only.context.close()

        assertThat(work.runs).hasSize(1)
    }

    @Test
    fun winnerThatWaitsForItsKeyHandsTheTickOverWhenItStops() {
        val (stopping, healthy) = List(2) { start(OfMono::class.java, properties = PATIENT) }
        val rival = healthy.locks.acquire("job").block()!!
        stopping.trigger()
        stopping.awaitWaitingForItsKey()
        healthy.trigger()

        assertThat(stopping.closeInBackground()).succeedsWithin(WELL_WITHIN_THE_DRAIN)
        rival.release().block()

        awaitRuns(1)
        healthy.awaitOutcomes("ran")
        stopping.awaitOutcomes("elsewhere")
    }

    @Test
    @Tag("slow")
    fun winnerThatWaitsForRedisStopsSoonAndIsReplaced() {
        val proxy = FaultProxy.to(redis).closedAfterwards()
        val cutOff = CompletableFuture<Unit>()
        val stopping = start(OfMono::class.java, properties = PATIENT + "redislock.connection.url=${proxy.uri()}") {
            aroundEachRun { Mono.fromFuture(cutOff).counted().then(it) }
        }
        val healthy = start(OfMono::class.java, properties = PATIENT)
        stopping.trigger()
        Await.until("it has the claim") { advised.get() == 1 }
        healthy.trigger()
        proxy.refuse(true)
        proxy.cut()
        cutOff.complete(Unit)

        assertThat(stopping.closeInBackground()).succeedsWithin(WELL_WITHIN_THE_DRAIN)

        awaitRuns(1)
        healthy.awaitOutcomes("ran")
    }

    @Test
    @Tag("slow")
    fun winnerThatWasCutOffMeanwhileDoesNotRepeatTheTick() {
        val proxy = FaultProxy.to(redis).closedAfterwards()
        val resumed = CompletableFuture<Unit>()
        val winner = start(OfMono::class.java, properties = PATIENT + "redislock.connection.url=${proxy.uri()}") {
            aroundEachRun { Mono.fromFuture(resumed, true).counted().then(it) }
        }
        val other = start(OfMono::class.java, properties = PATIENT)
        winner.trigger()
        Await.until("it has the claim") { advised.get() == 1 }
        proxy.refuse(true)
        proxy.cut()

        other.trigger()
        other.awaitOutcomes("ran")
        proxy.refuse(false)
        resumed.complete(Unit)

        winner.awaitOutcomes("elsewhere")
        assertThat(work.runs).hasSize(1)
    }

    @Test
    @Tag("slow")
    fun winnerKeepsItsClaimWhileItWaitsAndAfterItHasBegun() {
        val (winner, loser) = List(2) {
            start(OfMono::class.java, properties = PATIENT) { aroundEachRun { it.counted() } }
        }
        val rival = winner.locks.acquire("job").block()!!
        winner.trigger()
        winner.awaitWaitingForItsKey()
        loser.trigger()

        Thread.sleep(4000) // a provisional claim that was not renewed would expire
        rival.release().block()
        loser.awaitOutcomes("elsewhere")
        Thread.sleep(4000)
        loser.trigger()

        awaitRuns(1)
        assertThat(advised).hasValue(1)
    }

    @Test
    @Tag("slow")
    fun loserDoesNotRepeatARunAfterRedisHasLostItsData() {
        val (winner, loser) = List(2) { start(OfMono::class.java, properties = PATIENT) }
        work.step = Mono.never<Unit>()
        winner.trigger()
        loser.trigger()
        awaitRuns(1)
        work.step = Mono.empty<Unit>()

        redis.restart()

        Await.until("the key is free again") { loser.locks.acquire("job").onErrorComplete().block() != null }
        awaitRuns(1)
    }

    @ParameterizedTest
    @ValueSource(booleans = [false, true])
    fun adviceThatDropsTheContextRunsATickOnce(awaits: Boolean) {
        val all = List(3) {
            start(OfMono::class.java) {
                aroundEachRun { job -> job.toFuture().let { if (awaits) Mono.fromFuture(it) else Mono.empty() } }
            }
        }

        all.forEach(Instance::trigger)

        awaitRuns(1)
    }

    @Test
    @Tag("slow")
    fun splitVoteOnRedlockIsTriedAgain() {
        val servers = List(3) { EmbeddedRedis.start().closedAfterwards() }
        val both = List(2) { index ->
            val clients = servers.mapIndexed { number, server ->
                val proxy = FaultProxy.to(server).closedAfterwards()
                // With much less, the store's own second vote often settles the split.
                if (number == 1 - index) proxy.delayRequests(Duration.ofMillis(200))
                RedisClient.create(proxy.uri()).closedAfterwards()
            }
            val locks = ReactiveRedisLocks.redlock(clients)
            AutoCloseable { locks.close().block() }.closedAfterwards()
            start(WithChangingKey::class.java) { beanFactory.registerSingleton("redlock", locks) }
        }
        servers[2].kill()

        for (round in 1..5) {
            WithChangingKey.ROUND.set(round)
            both.forEach(Instance::trigger)
            awaitRuns(round)
        }
    }

    private fun Mono<*>.counted() = doOnSubscribe { advised.incrementAndGet() }

    private companion object {
        val PATIENT = listOf("redislock.wait-at-most=1m")
        val WELL_WITHIN_THE_DRAIN: Duration = Duration.ofSeconds(12)
    }
}
