package io.redislock.spring.boot.scenarios

import io.lettuce.core.SetArgs
import io.redislock.spring.boot.web.Visits
import io.redislock.testsupport.Await
import java.time.Duration
import java.util.concurrent.CompletableFuture
import java.util.concurrent.TimeUnit
import java.util.concurrent.atomic.AtomicLong
import java.util.concurrent.locks.LockSupport
import kotlin.random.Random
import org.springframework.context.ConfigurableApplicationContext
import org.springframework.web.server.ServerWebExchange
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.core.scheduler.Schedulers

/**
 * Takes a program through its event, and throws at the first rule that it breaks:
 *
 * 1. The work finishes or is cancelled as [predictFate] and [predictLaterItems] say.
 * 2. An attempt commits if it was to finish, and never if it was cancelled.
 * 3. Every key is freed.
 */
internal class ScenarioRun(private val scenario: Scenario, private val application: ScenarioApplication) {
    private val program = ScenarioProgram(scenario, application)
    private val redis = application.redis
    private val firstKeys = program.itemKeys.take(scenario.items.atOnce)
    private val fate = scenario.predictFate()
    private val startJob = CompletableFuture<Unit>()
    private val respond = CompletableFuture<Unit>()
    private var visit: Visits.Visit? = null
    private var site: ConfigurableApplicationContext? = null

    fun check() {
        if (scenario.moment == Moment.WAITING) {
            firstKeys.forEach { redis.set(it, "rival", SetArgs.Builder.px(Await.PATIENCE)) }
        } else {
            program.retry.complete(Unit)
        }
        try {
            atSite {
                runThroughEvent()
                checkOutcome()
            }
        } finally {
            program.proceed.complete("item")
        }
        await("the site's lock is released") { program.siteKey !in heldKeys() }
        await("the site's key has no more than a leader's hold") { redis.pttl(program.siteKey) <= LEADERS_HOLD_MILLIS }
    }

    private fun atSite(run: () -> Unit) {
        val work = if (scenario.isJob) startingJob() else program.pipeline()
        if (scenario.site.isRequest) {
            val request = "${scenario.site} /${scenario.response.toString().lowercase()}"
            application.visits.open(request, scenario.keepAlive) { exchange ->
                work.contextWrite { it.put(ServerWebExchange::class.java, exchange) }
            }.use {
                visit = it
                if (scenario.response == Response.STREAMED) it.awaitFirstItem()
                run()
            }
        } else {
            val bean = when (scenario.site) {
                Site.LEADER -> ScenarioApplication.LeaderSite(work.concatWith(Flux.never()))
                else -> ScenarioApplication.ScheduledSite(work)
            }
            application.withSite(program.siteKey, bean) {
                site = it
                run()
            }
        }
    }

    private fun startingJob(): Flux<String> = Flux.deferContextual { context ->
        Mono.fromFuture(startJob, true).thenMany(program.pipeline()).contextWrite(context).subscribe()
        Mono.fromFuture(respond, true).then(Mono.empty())
    }

    private fun runThroughEvent() {
        if (scenario.start == Start.JOB_AFTER_RESPONSE) endResponse()
        startJob.complete(Unit)
        if (scenario.moment == Moment.WAITING) {
            await("the first calls wait") { waitingKeys().containsAll(firstKeys) }
        } else {
            await("the first items run") { program.attempts.count { it.paused.isDone } == firstKeys.size }
        }
        if (scenario.start == Start.JOB_THAT_OUTLASTS_RESPONSE) endResponse()
        val met = program.attempts.toList()
        when (scenario.moment) {
            Moment.WAITING, Moment.WORKING -> {
                causeEvent()
                awaitEffect(met)
            }
            Moment.ENDING -> {
                val delay = Random.nextLong(RACE_NANOS)
                Schedulers.parallel().schedule({ program.proceed.complete("item") }, delay, TimeUnit.NANOSECONDS)
                LockSupport.parkNanos(Random.nextLong(RACE_NANOS))
                causeEvent()
            }
            Moment.ENDED -> {
                program.proceed.complete("item")
                await("the pipeline ends", program.ended::isDone)
                causeEvent()
            }
        }
        if (scenario.moment == Moment.WAITING) firstKeys.forEach { application.locks.release(it, "rival").block() }
        program.proceed.complete("item")
        respond.complete(Unit)
    }

    private fun endResponse() {
        respond.complete(Unit)
        checkNotNull(visit).awaitEnd()
    }

    private fun causeEvent() {
        when (scenario.event) {
            Event.NONE -> Unit
            Event.TIMEOUT, Event.TIMEOUT_AND_RETRY -> program.timeout.complete("now")
            Event.DISCONNECT -> checkNotNull(visit).leave()
            Event.LEADER_STOP -> checkNotNull(site).stop()
            Event.LOSS -> redis.del(firstKeys[0])
            Event.OUTER_LOSS -> redis.del(program.outerKey)
        }
    }

    /** Work that is to finish is given a moment in which a wrong cancel can reach it. */
    private fun awaitEffect(met: List<ScenarioProgram.Attempt>) {
        if (fate == Fate.FINISHES) {
            check(!Await.within(MOMENT) { met.any { it.fate.isDone } }) { "The work is cancelled: $met" }
            return
        }
        await("the work is cancelled") { met.all { it.fate.isDone } }
        if (scenario.event != Event.TIMEOUT_AND_RETRY) await("the pipeline is cancelled", program.ended::isDone)
        if (scenario.moment == Moment.WAITING) {
            // Reactor can pass a cancel on late, and a retry would hide that the first call is still waiting.
            await("the calls stop waiting") { waitingKeys().none { it in firstKeys } }
            program.retry.complete(Unit)
        }
    }

    private fun checkOutcome() {
        await("the pipeline ends", program.ended::isDone)
        val keys = program.itemKeys + program.outerKey
        await("every key is freed") {
            if (scenario.work.isHandle && heldKeys().any { it in keys }) collectGarbage()
            heldKeys().none { it in keys } && redis.exists(*keys.toTypedArray()) == 0L
        }
        await("all attempts and their transactions end") {
            program.attempts.all { it.fate.isDone } && program.connections.open.isEmpty() &&
                program.blockingFunctions.get() == 0
        }
        val finished = program.attempts.filter { it.fate.get() == Fate.FINISHES }
        val committed = application.database.rows(scenario.seed)
        check(finished.map { it.row }.containsAll(committed)) { "A cancelled attempt has committed" }
        if (scenario.moment == Moment.ENDING && scenario.event != Event.NONE) return

        val (first, later) = program.itemKeys.indices.partition { it < firstKeys.size }
        val retried = scenario.event == Event.TIMEOUT_AND_RETRY
        val expected = (if (fate == Fate.FINISHES || retried) first else emptyList()) +
            later.filter { item -> scenario.predictLaterItems() ?: program.attempts.any { it.item == item } }
        val cancelled = if (fate == Fate.CANCELLED && scenario.moment == Moment.WORKING) first.size else 0
        check(finished.map { it.item }.sorted() == expected && program.attempts.size == expected.size + cancelled) {
            "The items $expected were to finish, and $cancelled to be cancelled. ${describeState()}"
        }
        check(!scenario.mustCommitFinishedWork() || committed.size == finished.size) {
            "An attempt has finished, but not committed"
        }
        check((fate == Fate.CANCELLED && !retried) || program.failures.isEmpty()) { describeState() }
    }

    private fun heldKeys() = (application.locks.holds() + application.locksOfHandles.holds()).map { it.key() }

    private fun waitingKeys() =
        (application.locks.inUse().waiting() + application.locksOfHandles.inUse().waiting()).map { it.key() }

    private fun await(what: String, condition: () -> Boolean) = check(Await.within(PATIENCE, condition)) {
        "Not in time: $what. ${describeState()}"
    }

    private fun describeState() = "Attempts: ${program.attempts}, failures: ${program.failures}, " +
        "connections: ${program.connections.open.map { it.end }}, " +
        "holds: ${application.locks.holds().filter { it.key().startsWith(program.siteKey) }}"

    private companion object {
        /** Less than the time that a disconnect or a leader's stop gives, so that a cancel at its end is too late. */
        val PATIENCE: Duration = Duration.ofSeconds(15)
        val MOMENT: Duration = Duration.ofMillis(100)
        const val RACE_NANOS = 3_000_000L
        const val LEADERS_HOLD_MILLIS = 2000
        val lastCollection = AtomicLong(System.nanoTime())

        /** One collection each second serves all runs. */
        fun collectGarbage() {
            val last = lastCollection.get()
            val now = System.nanoTime()
            if (now - last > TimeUnit.SECONDS.toNanos(1) && lastCollection.compareAndSet(last, now)) System.gc()
        }
    }
}
