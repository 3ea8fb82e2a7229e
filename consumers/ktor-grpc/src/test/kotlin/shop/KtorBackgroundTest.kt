package shop

import io.redislock.test.InMemoryLocks
import kotlin.time.Duration.Companion.hours
import kotlin.time.Duration.Companion.minutes
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.channels.Channel
import kotlinx.coroutines.delay
import kotlinx.coroutines.launch
import kotlinx.coroutines.test.runTest
import kotlinx.coroutines.withTimeout
import kotlinx.coroutines.withTimeoutOrNull
import org.junit.jupiter.api.Assertions.assertFalse
import org.junit.jupiter.api.Assertions.assertNull
import org.junit.jupiter.api.Assertions.assertTrue
import org.junit.jupiter.api.Test

class KtorBackgroundTest {

    private val locks = InMemoryLocks()
    private val runs = Channel<Unit>(Channel.UNLIMITED)

    @Test
    fun failedRunUsesUpItsPeriod() = runTest {
        backgroundScope.launch {
            locks.runEvery(1.hours, "invoices") {
                runs.send(Unit)
                error("The mail server is down")
            }
        }
        runs.receive()

        assertNull(withTimeoutOrNull(1.minutes) { runs.receive() })

        locks.reset()
        runs.receive()
    }

    @Test
    fun jobWaitsOutAnOutageWithoutLoggingFailures() = runTest {
        locks.makeUnavailable()

        val log = logOf {
            backgroundScope.launch { locks.runEvery(1.hours, "invoices") { runs.send(Unit) } }
            assertNull(withTimeoutOrNull(1.minutes) { runs.receive() })
            locks.makeAvailable()
            runs.receive()
        }

        assertFalse("invoices failed" in log, log)
    }

    @Test
    fun cancelledJobFinishesItsRun() = runTest {
        var finished = false
        val job = launch {
            locks.runEvery(1.hours, "invoices") {
                runs.send(Unit)
                delay(1.minutes)
                finished = true
            }
        }
        runs.receive()

        job.cancel()
        job.join()

        assertTrue(finished)
    }

    @Test
    fun leaderSurvivesABatchThatTimesOut() = runTest {
        backgroundScope.launch {
            locks.runAsLeader("outbox") {
                runs.send(Unit)
                withTimeout(1) { awaitCancellation() }
            }
        }

        repeat(2) { runs.receive() }
    }

    @Test
    fun lossCancelsTheBatchAndTheLeaderStandsAgain() = runTest {
        val cancelled = CompletableDeferred<Unit>()
        backgroundScope.launch {
            locks.runAsLeader("outbox") {
                runs.send(Unit)
                try {
                    if (!cancelled.isCompleted) awaitCancellation()
                } finally {
                    cancelled.complete(Unit)
                }
            }
        }
        runs.receive()

        locks.lose("outbox")

        cancelled.await()
        runs.receive()
    }
}
