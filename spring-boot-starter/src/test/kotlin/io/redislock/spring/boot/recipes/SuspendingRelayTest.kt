package io.redislock.spring.boot.recipes

import io.redislock.spring.boot.Contexts
import io.redislock.spring.boot.Leader
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import java.util.concurrent.CopyOnWriteArrayList
import java.util.function.Supplier
import kotlin.time.Duration.Companion.seconds
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.withTimeout
import kotlinx.coroutines.yield
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test

/** Runs the manual's Kotlin leader. */
internal class SuspendingRelayTest {
    @Test
    fun nextTermRepeatsTheChangeThatWasCutOff() {
        val feed = Feed()
        Contexts.runner().withPropertyValues("redislock.in-memory=true")
            .withBean(SuspendingRelay::class.java, Supplier { SuspendingRelay(feed) })
            .run { context ->
                Await.until("the second change is being published") { feed.published.size == 2 }
                context.getBean(InMemoryLocks::class.java).lose("relay")
                Await.until("all are published") { feed.checkpoint == 3L }
                assertThat(feed.published).containsExactly(1, 2, 2, 3)
            }
    }

    class SuspendingRelay(private val feed: Feed) {
        // snippet: kotlin-leader
        @Leader("relay")
        suspend fun relay() {
            val checkpoint = withTimeout(10.seconds) { feed.loadCheckpoint() }
            feed.changesAfter(checkpoint).collect { change ->
                withTimeout(10.seconds) {
                    feed.publish(change)
                    feed.saveCheckpoint(change.position)
                }
            }
        }
        // end
    }

    class Change(val position: Long)

    class Feed {
        val published = CopyOnWriteArrayList<Long>()

        @Volatile var checkpoint = 0L

        suspend fun loadCheckpoint() = yield().let { checkpoint }

        fun changesAfter(position: Long) = flow {
            (position + 1..3).forEach { emit(Change(it)) }
            awaitCancellation()
        }

        suspend fun publish(change: Change) {
            published += change.position
            if (published.size == 2) awaitCancellation()
        }

        suspend fun saveCheckpoint(position: Long) {
            yield()
            checkpoint = position
        }
    }
}
