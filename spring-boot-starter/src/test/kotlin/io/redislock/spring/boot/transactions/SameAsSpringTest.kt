package io.redislock.spring.boot.transactions

import io.redislock.spring.boot.Contexts
import io.redislock.testsupport.RedisServer
import java.util.UUID
import java.util.concurrent.TimeUnit
import java.util.concurrent.atomic.AtomicInteger
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.Timeout
import org.springframework.boot.test.context.runner.ApplicationContextRunner
import org.springframework.context.ApplicationContext
import org.springframework.r2dbc.connection.R2dbcTransactionManager

/**
 * Runs each generated [Program] on plain Spring, and then with each [Locking] on the starter. Since nothing is
 * cancelled, all runs must have the same history. `CONTRIBUTING.md` shows how to run other seeds.
 */
@Tag("slow")
@Tag("versions")
internal class SameAsSpringTest {
    private val skipped = AtomicInteger()

    @Test
    @Timeout(1, unit = TimeUnit.HOURS)
    fun locksDoNotChangeWhatATransactionDoes() {
        val seeds = GeneratedTests.chooseSeeds(FIXED_PROGRAMS)

        val failures = GeneratedTests.withDatabase { url ->
            ObservedDatabase(url, "first_table").use { first ->
                ObservedDatabase(url, "second_table").use { second -> compareAll(seeds, listOf(first, second)) }
            }
        }

        println("Plain Spring has failed internally in $skipped of ${seeds.size} programs")
        assertThat(failures).withFailMessage { failures.joinToString("\n", "Locks have changed programs:\n") }.isEmpty()
        assertThat(skipped.get()).`as`("skipped programs").isLessThanOrEqualTo(seeds.size / 5)
    }

    private fun compareAll(seeds: List<Long>, databases: List<ObservedDatabase>): List<String> {
        val starter = Contexts.on(RedisServer.shared()).withPropertyValues("redislock.key-prefix=${UUID.randomUUID()}:")
        val failures = mutableListOf<String>()
        withApplication(ApplicationContextRunner(), databases).run { plain ->
            withApplication(starter, databases).run { locking ->
                failures += GeneratedTests.findFailures(seeds) { compare(Program(it), plain, locking, databases) }
            }
        }
        return failures
    }

    private fun withApplication(runner: ApplicationContextRunner, databases: List<ObservedDatabase>) =
        TransactionKind.entries.fold(runner) { all, kind -> all.withBean(kind.name, kind.methods.java) }
            .withUserConfiguration(TransactionFixture.DefaultOrder::class.java)
            .withBean("NONE", CallTreeMethods.WithoutTransaction::class.java)
            .withBean("first", R2dbcTransactionManager::class.java, databases[0])
            .withBean("second", R2dbcTransactionManager::class.java, databases[1])
            .withBean(ProgramRun.Listener::class.java)

    /** Describes the first difference, if there is one. */
    private fun compare(
        program: Program,
        plain: ApplicationContext,
        starter: ApplicationContext,
        databases: List<ObservedDatabase>,
    ): String? {
        val control = ProgramRun(program, Locking.NONE, plain, databases)
        val expected = control.runToEnd()
        if (control.hasInternalError) {
            skipped.incrementAndGet()
            return null
        }
        return (Locking.entries - Locking.NONE).firstNotNullOfOrNull { locking ->
            val actual = ProgramRun(program, locking, starter, databases).runToEnd()
            val same = expected.zip(actual).takeWhile { (one, other) -> one == other }.size
            listOf(
                "With locks $locking, after ${expected.take(same).takeLast(SHOWN)}",
                "  plain Spring: ${expected.drop(same).take(SHOWN)}",
                "  with locks:   ${actual.drop(same).take(SHOWN)}",
                "in $program",
            ).joinToString("\n").takeIf { actual != expected }
        }
    }

    private companion object {
        const val FIXED_PROGRAMS = 150
        const val SHOWN = 4
    }
}
