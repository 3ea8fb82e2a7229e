package io.redislock.spring.boot.scenarios

import io.redislock.spring.boot.support.FlushedLog
import io.redislock.spring.boot.transactions.GeneratedTests
import java.util.concurrent.TimeUnit
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.Timeout
import org.junit.jupiter.api.extension.ExtendWith
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension

/**
 * Takes generated programs through an event each, on Reactor Netty and Redis, and compares the result with the guide's
 * table. [ScenarioRun] has the rules, and [ModelException] the manual's exceptions. `CONTRIBUTING.md` shows how to run
 * other seeds.
 */
@ExtendWith(OutputCaptureExtension::class)
internal class ScenarioTest {
    @Test
    @Timeout(1, unit = TimeUnit.HOURS)
    fun workEndsAsTheGuideSays(log: CapturedOutput) = ScenarioApplication().use { application ->
        val seeds = GeneratedTests.chooseSeeds(FIXED_SCENARIOS) union
            setOf(TIMEOUT_OF_A_JOB_AFTER_ITS_RESPONSE, FORGOTTEN_HANDLE_IN_A_STREAM_THAT_IS_CUT_OFF)
        val (quiet, eventful) = seeds.partition { Scenario.generate(it).isQuiet }
        val loggedAtStartup = FlushedLog.read(log).length

        val failures = findFailures(quiet, application).toMutableList()
        failures += FlushedLog.read(log).drop(loggedAtStartup).lines().filter { " WARN " in it || " ERROR " in it }
        failures += findFailures(eventful, application)

        assertThat(failures).withFailMessage { failures.joinToString("\n", "Rules were broken:\n") }.isEmpty()
    }

    private fun findFailures(seeds: List<Long>, application: ScenarioApplication) =
        GeneratedTests.findFailures(seeds, SCENARIOS_AT_ONCE) { seed ->
            val scenario = Scenario.generate(seed)
            runCatching { ScenarioRun(scenario, application).check() }.exceptionOrNull()?.let { "$it\nin $scenario" }
        }

    private companion object {
        const val FIXED_SCENARIOS = 100
        const val TIMEOUT_OF_A_JOB_AFTER_ITS_RESPONSE = 289L
        const val FORGOTTEN_HANDLE_IN_A_STREAM_THAT_IS_CUT_OFF = 694_580_177L
        const val SCENARIOS_AT_ONCE = 32
    }
}
