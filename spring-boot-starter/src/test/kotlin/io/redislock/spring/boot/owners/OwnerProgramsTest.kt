package io.redislock.spring.boot.owners

import io.redislock.LockLostException
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.RedisLockAutoConfiguration
import io.redislock.spring.boot.RedisLockWebFluxAutoConfiguration
import io.redislock.spring.boot.owners.OwnerProgramRun.Outcome
import io.redislock.spring.boot.transactions.GeneratedTests
import io.redislock.spring.boot.transactions.LedgerApplication
import io.redislock.spring.boot.web.Reports
import io.redislock.testsupport.Await
import java.util.concurrent.CompletableFuture
import java.util.concurrent.TimeUnit
import kotlin.math.abs
import kotlin.random.Random
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Test
import org.springframework.boot.autoconfigure.AutoConfigurations
import org.springframework.boot.test.context.runner.ReactiveWebApplicationContextRunner
import org.springframework.context.ApplicationContext
import org.springframework.http.codec.ServerCodecConfigurer
import org.springframework.http.server.reactive.HttpHandlerDecoratorFactory
import org.springframework.jdbc.datasource.DataSourceTransactionManager
import org.springframework.jdbc.datasource.SingleConnectionDataSource
import org.springframework.mock.http.server.reactive.MockServerHttpRequest
import org.springframework.mock.http.server.reactive.MockServerHttpResponse
import org.springframework.transaction.support.TransactionTemplate
import org.springframework.web.reactive.function.server.RouterFunctions
import reactor.core.publisher.Flux
import reactor.test.scheduler.VirtualTimeScheduler

/**
 * Generated lock calls do the same inside an owner as without one. Other callers only wait longer, and nothing is left.
 * The two may part at a loss, which ends the owner, and at a call that needs more than the kept lease has.
 */
internal class OwnerProgramsTest {
    private val time = VirtualTimeScheduler.create()
    private val jdbc = SingleConnectionDataSource("jdbc:h2:mem:", true)

    @AfterEach
    fun close() {
        VirtualTimeScheduler.reset()
        jdbc.destroy()
    }

    @Test
    fun ownersChangeOnlyTheWaitOfOthers() = withApplications { ledgers, web ->
        val onPostgres = !System.getProperty("redislock.postgres").isNullOrEmpty()
        val owners = if (onPostgres) listOf(Owner.R2DBC) else Owner.entries
        val failures = GeneratedTests.chooseSeeds(400).asSequence().mapNotNull { seed ->
            val (program, model) = generateWithoutTies(Random(seed), owners[seed.mod(owners.size)], ledgers.locks)
            val faults = runCatching { compare(program, model, ledgers, web) }.getOrElse { listOf("$it") }
            if (faults.isEmpty()) null else "Seed $seed, ${program.owner}: $faults".also { println("$it\n$program") }
        }

        assertThat(failures.take(3).toList()).isEmpty()
    }

    private fun withApplications(test: (LedgerApplication, ApplicationContext) -> Unit) = LedgerApplication.run {
        val web = ReactiveWebApplicationContextRunner().withBean(Reports::class.java)
            .withBean(ReactiveRedisLocks::class.java, { locks }, { it.destroyMethodName = "" })
            .withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration::class.java))
            .withConfiguration(AutoConfigurations.of(RedisLockWebFluxAutoConfiguration::class.java))
        web.withBean(ServerCodecConfigurer::class.java, { ServerCodecConfigurer.create() }).run {
            VirtualTimeScheduler.set(time)
            test(this, it)
        }
    }

    /** The order of two timers that are almost due together is not part of any promise. */
    private fun generateWithoutTies(random: Random, owner: Owner, locks: ReactiveRedisLocks) = generateSequence {
        val program = OwnerProgram.generate(random, owner)
        val run = OwnerProgramRun(program, locks, time).apply { body.subscribe() }
        run.runCalls()
        program to Model(run, run.awaitFreeKeys())
    }.first { (_, model) ->
        model.run.deadlines.sorted().zipWithNext().all { (one, next) -> next - one > TOLERANCE } &&
            !model.run.hasRaceForSharedKey()
    }

    private class Model(val run: OwnerProgramRun, val free: List<Long>)

    private fun compare(
        program: OwnerProgram,
        model: Model,
        ledgers: LedgerApplication,
        web: ApplicationContext,
    ): List<String> {
        val run = OwnerProgramRun(program, ledgers.locks, time)
        val succeeded = runInOwner(program.owner, run, ledgers, web)
        val free = run.awaitFreeKeys()
        val faults = run.faults
        val parting = run.results.firstOrNull { it.outcome == Outcome.LOST || it.outcome == Outcome.REFUSED }
        val until = parting?.ended ?: if (succeeded) Long.MAX_VALUE else run.end
        for (expected in model.run.results.filter { it.ended < until - TOLERANCE }) {
            val actual = run.results.find { it.call == expected.call }
            if (actual?.outcome != expected.outcome || abs(actual.ended - expected.ended) > TOLERANCE) {
                faults += "call ${expected.call.id} is ${actual?.outcome} at ${actual?.ended}, " +
                    "not ${expected.outcome} at ${expected.ended}"
                break
            }
        }
        if (parting?.outcome == Outcome.REFUSED) {
            val call = parting.call
            if (!call.options.isFenced || parting.granted != null) faults += "call ${call.id} is refused"
        } else if (until != Long.MAX_VALUE) {
            if (model.run.results.none { it.outcome == Outcome.LOST && abs(it.ended - until) <= TOLERANCE }) {
                faults += "a lock is lost at $until"
            }
        } else {
            faults += compareKeys(program, model, run, free)
        }
        if (ledgers.locks.inUse().run { held().isNotEmpty() || waiting().isNotEmpty() }) faults += "a lock is in use"
        return faults
    }

    private fun compareKeys(program: OwnerProgram, model: Model, run: OwnerProgramRun, free: List<Long>) = buildList {
        val used = run.results.filter { it.granted != null }.map { it.call }
        val step = OwnerProgramRun.STEP.toMillis() + TOLERANCE
        val lastHold = used.maxOfOrNull { it.options.holdAfter().toMillis() } ?: 0
        free.forEachIndexed { key, at ->
            if (at !in model.free[key] - step..maxOf(model.free[key], run.end + step + lastHold) + step) {
                add("key $key is free at $at, not at ${model.free[key]}")
            }
        }
        val mustKeep = when (program.owner) {
            Owner.NONE -> emptyList()
            Owner.RESPONSE -> listOf(0, 1)
            else -> used.filter { !it.options.isReadLock }.flatMap { it.keys }
        }
        if (!run.heldAtEnd.containsAll(mustKeep)) add("only the keys ${run.heldAtEnd} are kept")
    }

    /** Returns whether the owner has succeeded. */
    private fun runInOwner(
        owner: Owner,
        run: OwnerProgramRun,
        ledgers: LedgerApplication,
        web: ApplicationContext,
    ): Boolean {
        val runCalls = { call: CompletableFuture<*> ->
            run.begun.get(Await.PATIENCE.seconds, TimeUnit.SECONDS)
            run.runCalls()
            call.handle { _, failure -> failure == null }.get(Await.PATIENCE.seconds, TimeUnit.SECONDS)
        }
        return when (owner) {
            Owner.NONE -> runCalls(run.body.toFuture())
            Owner.R2DBC -> with(ledgers.Ledger()) {
                val committed = runCalls(start(ledgers.required.mono(write(1).then(run.body).thenReturn(0))))
                committed.also { check(committedRows().isNotEmpty() == it) { "The call and its rows disagree" } }
            }
            Owner.JDBC -> runCatching {
                val transaction = TransactionTemplate(DataSourceTransactionManager(jdbc))
                transaction.execute { runCalls(run.body.toFuture()) } == true
            }.getOrElse { if (it is LockLostException) false else throw it }
            Owner.RESPONSE -> {
                val body = run.body.thenMany(Flux.just("done"))
                val route = RouterFunctions.route({ true }) { web.getBean(Reports::class.java).keys(run.id, body) }
                val server = web.getBean(HttpHandlerDecoratorFactory::class.java)
                    .apply(RouterFunctions.toHttpHandler(route))
                runCalls(server.handle(MockServerHttpRequest.get("/").build(), MockServerHttpResponse()).toFuture())
            }
        }
    }

    private companion object {
        /** A lease ends up to 1% before its expiry. */
        const val TOLERANCE = 500L
    }
}
