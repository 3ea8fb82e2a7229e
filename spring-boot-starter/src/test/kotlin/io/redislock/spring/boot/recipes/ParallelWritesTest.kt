package io.redislock.spring.boot.recipes

import io.redislock.reactor.withLockAndAwait
import io.redislock.test.InMemoryLocks
import kotlin.time.Duration.Companion.seconds
import kotlinx.coroutines.async
import kotlinx.coroutines.awaitAll
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.delay
import kotlinx.coroutines.launch
import kotlinx.coroutines.supervisorScope
import kotlinx.coroutines.test.TestScope
import kotlinx.coroutines.test.runTest
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.assertThrows

/** One of two parallel writes fails, while the other is on its way to a database. */
internal class ParallelWritesTest {
    private val locks = InMemoryLocks()
    private val database = TestScope()
    private val writers = ArrayList<String>()

    @Test
    fun theRecipeKeepsTheLockUntilBothHaveEnded() = assertOrder("first", "next") {
        Profiles(locks, { saveRow() }, { updateIndex() }).save("7")
    }

    @Test
    fun finishOnCancelAloneOverwritesTheNextHolder() = assertOrder("next", "first") {
        locks.withLockAndAwait("profile:7", locks.defaults().finishOnCancel()) {
            coroutineScope { listOf(async { saveRow() }, async { updateIndex() }).awaitAll() }
        }
    }

    @Test
    fun awaitingInsideTheSupervisorScopeOverwritesTheNextHolder() = assertOrder("next", "first") {
        locks.withLockAndAwait("profile:7", locks.defaults().finishOnCancel()) {
            supervisorScope { listOf(async { saveRow() }, async { updateIndex() }).awaitAll() }
        }
    }

    private fun assertOrder(vararg expected: String, save: suspend () -> Unit) = database.runTest {
        assertThat(assertThrows<IllegalStateException> { save() }).hasMessage("no index")
        locks.withLockAndAwait("profile:7") { writers += "next" }
        delay(2.seconds)

        assertThat(writers).containsExactly(*expected)
    }

    /** Cancelling ends the wait, but not the write. */
    private suspend fun saveRow() = database.launch {
        delay(2.seconds)
        writers += "first"
    }.join()

    private suspend fun updateIndex() {
        delay(1.seconds)
        error("no index")
    }
}
