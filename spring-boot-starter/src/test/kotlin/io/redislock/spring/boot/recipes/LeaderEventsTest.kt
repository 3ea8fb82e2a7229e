package io.redislock.spring.boot.recipes

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.withLockAndAwait
import io.redislock.spring.boot.support.Instances
import io.redislock.spring.boot.support.Instances.assertStays
import io.redislock.spring.boot.support.Instances.beginToClose
import io.redislock.testsupport.Await
import io.redislock.testsupport.Await.PATIENCE
import io.redislock.testsupport.RecipeEvent
import io.redislock.testsupport.RecipeEvent.HANGING_STEP
import io.redislock.testsupport.RecipeEvent.LOSS
import io.redislock.testsupport.RecipeEvent.SHUTDOWN
import io.redislock.testsupport.RecipeEvent.SOURCE_FAILURE
import io.redislock.testsupport.Step
import java.time.Duration
import java.util.concurrent.CopyOnWriteArrayList
import java.util.function.Supplier
import kotlinx.coroutines.flow.channelFlow
import kotlinx.coroutines.reactive.collect
import kotlinx.coroutines.reactor.awaitSingleOrNull
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Tag
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.CsvSource
import org.springframework.beans.factory.getBean
import org.springframework.context.annotation.AnnotationConfigApplicationContext
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono

/**
 * Takes the recipes of leaders.md through their events, while a second instance stands by. A leader has no caller and
 * no client, and these have no parallel steps.
 */
@Tag("slow")
internal class LeaderEventsTest {
    enum class Recipe(val key: String) {
        RELAY("relay"),
        SUSPENDING_RELAY("relay"),
        STARTED_SESSION("session"),
        SESSION_THAT_SWALLOWS_AN_INTERRUPT("session"),
        WITHOUT_ANNOTATION("outbox"),
    }

    private val instances = Instances()
    private val step = Step()
    private val source = Step()
    private val stop = Step()
    private val charges = CopyOnWriteArrayList<Long>()
    private val receipts = CopyOnWriteArrayList<Long>()

    @Volatile private var checkpoint = 0L

    @AfterEach
    fun close() {
        step.finish()
        stop.finish()
        instances.close()
    }

    @ParameterizedTest
    @CsvSource(
        "RELAY, SOURCE_FAILURE",
        "RELAY, HANGING_STEP",
        "RELAY, SHUTDOWN",
        "RELAY, LOSS",
        "SUSPENDING_RELAY, SOURCE_FAILURE",
        "SUSPENDING_RELAY, HANGING_STEP",
        "SUSPENDING_RELAY, SHUTDOWN",
        "SUSPENDING_RELAY, LOSS",
        "STARTED_SESSION, SHUTDOWN",
        "STARTED_SESSION, LOSS",
        "SESSION_THAT_SWALLOWS_AN_INTERRUPT, SOURCE_FAILURE",
        "SESSION_THAT_SWALLOWS_AN_INTERRUPT, SHUTDOWN",
        "SESSION_THAT_SWALLOWS_AN_INTERRUPT, LOSS",
        "WITHOUT_ANNOTATION, SOURCE_FAILURE",
        "WITHOUT_ANNOTATION, SHUTDOWN",
        "WITHOUT_ANNOTATION, LOSS",
    )
    fun termEndsAsDocumentedAndTheWorkResumes(recipe: Recipe, event: RecipeEvent) {
        if (recipe == Recipe.STARTED_SESSION) step.finish()
        val properties = if (event == LOSS) listOf(Instances.SHORT_EXPIRY) else emptyList()
        val leader = start(recipe, properties)
        step.awaitStarted(1)
        start(recipe, properties)

        when (event) {
            SOURCE_FAILURE -> (if (recipe.key == "relay") source else step).failOnce()
            LOSS -> instances.delete(recipe.key)
            else -> Unit
        }
        val closed = if (event == SHUTDOWN) beginToClose(leader) else null
        when (recipe.key) {
            "relay" -> assertRelayResumes(event)
            "session" -> assertSessionMoves(event)
            else -> Await.until("one new term runs") { step.started() == 2 && step.running() == 1 }
        }

        closed?.let { assertThat(it).succeedsWithin(PATIENCE) }
        instances.closeAll()
        assertThat(instances.timeLeft(recipe.key)).isLessThanOrEqualTo(HOLD_AFTER_TERM)
        assertThat(instances.exists("ledger")).isFalse()
    }

    private fun assertRelayResumes(event: RecipeEvent) {
        val cutOff = event == HANGING_STEP || event == LOSS
        if (cutOff) {
            step.awaitCancelled(1)
        } else {
            assertStays("the step runs under the leader's key") { step.running() == 1 && isRenewed("relay") }
        }
        step.finish()

        Await.until("all changes are relayed") { checkpoint == 3L }
        assertThat(charges).isEqualTo(if (cutOff) listOf(1L, 1L, 2L, 3L) else listOf(1L, 2L, 3L))
        assertThat(receipts).containsExactly(1, 2, 3)
    }

    private fun assertSessionMoves(event: RecipeEvent) {
        stop.awaitStarted(1)
        assertStays("stop() is not interrupted") { stop.running() == 1 }
        if (event != LOSS) {
            assertThat(isRenewed("session")).isTrue()
            assertThat(step.started()).isOne()
        }
        stop.finish()
        step.finish()

        step.awaitStarted(2)
        assertStays("one session runs") { step.started() == 2 && stop.started() == 1 }
    }

    private fun isRenewed(key: String) = instances.timeLeft(key) > HOLD_AFTER_TERM

    private fun Step.failOnce() {
        awaitStarted(1)
        fail(IllegalStateException("The connection has broken"))
        hold()
    }

    private fun start(recipe: Recipe, properties: List<String>) = instances.start(properties) { context ->
        when (recipe) {
            Recipe.RELAY -> context.add(ChangeRelay::class.java) { Feed(it) }
            Recipe.SUSPENDING_RELAY -> context.add(SuspendingRelay::class.java) { SuspendingFeed(it) }
            Recipe.WITHOUT_ANNOTATION -> context.add(PlainLeader::class.java) { step }
            else -> context.add(SessionKeeper::class.java) { Session() }
        }
    }

    private inline fun <reified T : Any> AnnotationConfigApplicationContext.add(
        recipe: Class<*>,
        crossinline collaborator: (ReactiveRedisLocks) -> T,
    ) {
        register(recipe)
        registerBean(T::class.java, Supplier { collaborator(getBean()) })
    }

    private fun changes(after: Long) = Flux.fromIterable(after + 1..3).mergeWith(source.run().then(Mono.empty()))

    private fun charge(position: Long) =
        step.run().doOnSubscribe { charges += position }.doOnSuccess { receipts += position }

    /** Publishing has a lock of its own, which alone would let it finish at a shutdown without its checkpoint. */
    private inner class Feed(private val locks: ReactiveRedisLocks) : ChangeRelay.Feed {
        override fun loadCheckpoint() = Mono.fromSupplier { checkpoint }

        override fun changesAfter(position: Long) = changes(position).map { ChangeRelay.Change(it, "") }

        override fun publish(change: ChangeRelay.Change) = locks.withLock("ledger") { charge(change.position) }

        override fun saveCheckpoint(position: Long) =
            Mono.delay(Duration.ofMillis(1)).doOnNext { checkpoint = position }.then()
    }

    private inner class SuspendingFeed(private val locks: ReactiveRedisLocks) : SuspendingRelay.Feed {
        override suspend fun loadCheckpoint() = checkpoint

        /** Its failure cancels the collector, as that of any buffered flow does. */
        override fun changesAfter(position: Long) =
            channelFlow { changes(position).collect { send(SuspendingRelay.Change(it)) } }

        override suspend fun publish(change: SuspendingRelay.Change) {
            locks.withLockAndAwait("ledger") { charge(change.position).awaitSingleOrNull() }
        }

        override suspend fun saveCheckpoint(position: Long) {
            Feed(locks).saveCheckpoint(position).awaitSingleOrNull()
        }
    }

    private inner class Session : SessionKeeper.Session {
        override fun start() {
            try {
                step.runBlocking()
            } catch (swallowed: InterruptedException) {
                // Many clients log it, and go on.
            }
        }

        override fun stop() = stop.runBlocking()
    }

    private companion object {
        val HOLD_AFTER_TERM: Duration = Duration.ofSeconds(2)
    }
}
