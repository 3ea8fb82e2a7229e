package io.redislock.spring.boot.jobs

import io.lettuce.core.RedisClient
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.testsupport.Await
import io.redislock.testsupport.EmbeddedRedis
import io.redislock.testsupport.FaultProxy
import java.time.Duration
import java.time.Instant
import java.util.concurrent.CopyOnWriteArrayList
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource
import reactor.core.publisher.Mono

/** A tick needs few round trips, and runs although each is slow. */
internal class DistantRedisTest : JobInstances() {
    @Tag("slow")
    @ParameterizedTest
    @ValueSource(classes = [OfMono::class, TickTakeoverTest.Skipping::class])
    fun tickRunsAlthoughTwoRoundTripsOutlastItsProvisionalClaim(job: Class<*>) {
        start(CronTicksTest.Hourly::class.java).apply { trigger() }.awaitOutcomes("ran") // loads the scripts
        val both = startBehindSlowProxy(job, 2)

        both.forEach(Instance::trigger)

        Await.until("each has an outcome") { both.all { it.outcomes().isNotEmpty() } }
        assertThat(both.flatMap(Instance::outcomes)).containsExactlyInAnyOrder("ran", "elsewhere")
        assertThat(work.runs).containsExactly("hourly", "job")
    }

    /** The first use of each script takes two round trips, and so times out. */
    @Test
    @Tag("slow")
    fun slowRedisRunsItsFirstTickToo() {
        val only = startBehindSlowProxy(OfMono::class.java, 1).single()

        only.trigger()

        only.awaitOutcomes("ran")
    }

    @Test
    @Tag("slow")
    fun shortCronRunsOnRedlockAlthoughEachInstanceIsNearAnotherServer() {
        val servers = List(3) { EmbeddedRedis.start().closedAfterwards() }
        val both = List(2) { index ->
            val proxies = servers.map { FaultProxy.to(it).closedAfterwards() }
            val locks = ReactiveRedisLocks.redlock(proxies.map { RedisClient.create(it.uri()).closedAfterwards() })
            AutoCloseable { locks.close().block() }.closedAfterwards()
            proxies[1 - index].delayRequests(Duration.ofMillis(40))
            proxies[1 - index].delayReplies(Duration.ofMillis(40))
            start(OfMono::class.java, properties = listOf("cron=*/2 * * * * *")) {
                beanFactory.registerSingleton("redlock", locks)
            }
        }
        servers[2].kill()
        both.forEach { it.locks.withLock("connected") { _ -> it.locks.inspect("connected") }.block() }

        for (round in 1..4) {
            val nextTick = (Instant.now().epochSecond / 2 + 1) * 2
            Await.until("the tick is due") { Instant.now().epochSecond >= nextTick }
            both.forEach(Instance::trigger)

            Await.until("each has an outcome") { both.all { it.outcomes().size == round } }
            assertThat(work.runs).hasSize(round)
        }
    }

    @Test
    fun loserOfAFinalClaimSendsTwoCommands() {
        val proxy = FaultProxy.to(redis).closedAfterwards()
        val winner = start(OfMono::class.java)
        val commands = CopyOnWriteArrayList<String>()
        proxy.answerWith { words -> null.also { if (":tick:" in words) commands += words } }
        val loser = start(OfMono::class.java, properties = listOf("redislock.connection.url=${proxy.uri()}"))
        winner.trigger()
        winner.awaitOutcomes("ran")

        loser.trigger()

        loser.awaitOutcomes("elsewhere")
        assertThat(commands).hasSize(2)
    }

    private fun startBehindSlowProxy(job: Class<*>, count: Int): List<Instance> {
        val proxy = FaultProxy.to(redis).closedAfterwards()
        val instances = List(count) { start(job, properties = listOf("redislock.connection.url=${proxy.uri()}")) }
        instances.forEach { it.locks.withLock("ordinary") { Mono.just(1) }.block() }
        AutoCloseable(proxy::reset).closedAfterwards()
        proxy.delayReplies(Duration.ofMillis(1600))
        return instances
    }
}
