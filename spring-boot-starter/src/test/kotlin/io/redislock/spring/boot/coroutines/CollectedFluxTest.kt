package io.redislock.spring.boot.coroutines

import io.redislock.reactor.closeAndAwait
import io.redislock.reactor.withLockAndAwait
import io.redislock.test.InMemoryLocks
import kotlinx.coroutines.flow.catch
import kotlinx.coroutines.flow.onEach
import kotlinx.coroutines.flow.toList
import kotlinx.coroutines.reactive.asFlow
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.yield
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import reactor.core.publisher.Flux

/** In this module, because it runs on the coroutines of each Spring Boot version. */
internal class CollectedFluxTest {
    @Test
    fun elementsBeforeAnErrorAreHandledUnderALock(): Unit = runBlocking {
        val locks = InMemoryLocks()
        val rows = Flux.just("a", "b").concatWith(Flux.error(IllegalStateException()))
            .asFlow().onEach { yield() }.catch { emit("failed") }

        val locked = locks.withLockAndAwait("outer") { rows.toList() }
        val nested = locks.withLockAndAwait("outer") { locks.withLockAndAwait("inner") { rows.toList() } }
        locks.closeAndAwait()

        assertThat(listOf(rows.toList(), locked, nested)).containsOnly(listOf("a", "b", "failed"))
    }
}
