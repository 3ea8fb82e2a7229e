package io.redislock.spring.boot.guide

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.withLockAndAwait
import io.redislock.spring.boot.support.Outcome
import io.redislock.spring.boot.support.Recipe
import io.redislock.spring.boot.support.RecipeTrial
import io.redislock.testsupport.Await
import io.redislock.testsupport.RecipeEvent
import java.util.concurrent.ConcurrentHashMap
import java.util.function.Supplier
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.mono
import org.junit.jupiter.api.Tag
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.MethodSource
import org.springframework.context.ApplicationContext
import org.springframework.context.ConfigurableApplicationContext
import org.springframework.context.support.GenericApplicationContext
import reactor.core.publisher.Mono

/** Takes each recipe of the README through the events that it can meet. */
@Tag("slow")
internal class ReadmeRecipesTest {
    @ParameterizedTest(name = "{0}: {1}")
    @MethodSource("cases")
    fun recipeBehavesAsTheModelSays(recipe: Recipe, outcome: Outcome) = RecipeTrial.assertOutcome(recipe, outcome)

    /** It builds its own locks, so no starter sees a disconnect, and no property shortens its limits. */
    private class First : Recipe("order:123") {
        private val programs = ConcurrentHashMap<ApplicationContext, ReadmeRecipes.Standalone>()

        init {
            skip(RecipeEvent.DISCONNECT, RecipeEvent.HANGING_STEP)
            expect(Outcome(RecipeEvent.SHUTDOWN, Outcome.Work.FINISHES, null))
        }

        override fun call(instance: ApplicationContext): Mono<*> = programs.computeIfAbsent(instance) {
            ReadmeRecipes(step).first(it.environment.getRequiredProperty("spring.data.redis.url"))
        }.receipt()

        override fun locks(instance: ApplicationContext): ReactiveRedisLocks = programs.getValue(instance).locks()

        override fun shutDown(instance: ConfigurableApplicationContext) {
            programs.remove(instance)?.let { program ->
                program.client().use { program.locks().close().block(Await.PATIENCE) }
            }
        }
    }

    private class Annotated : Recipe("order:7") {
        override fun register(beans: GenericApplicationContext) = beans.registerBean(
            ReadmeRecipes.Charges::class.java,
            Supplier { ReadmeRecipes.Charges { step.run().thenReturn("receipt") } },
        )

        override fun call(instance: ApplicationContext): Mono<*> =
            instance.getBean(ReadmeRecipes.Charges::class.java).charge("7")

        override fun request() = "POST /orders/7/charge"
    }

    private class Coroutine : Recipe("order:7") {
        override fun call(instance: ApplicationContext) = mono { Payments(locks(instance)).pay("7") }

        inner class Payments(private val locks: ReactiveRedisLocks) {
            // snippet: readme-coroutine
            suspend fun pay(id: String) = locks.withLockAndAwait("order:$id") { charge(id) }
            // end

            private suspend fun charge(id: String): String = step.run().thenReturn(id).awaitSingle()
        }
    }

    private class Handle : Recipe("order:7") {
        override fun call(instance: ApplicationContext): Mono<*> =
            ReadmeRecipes(step).handles(locks(instance)).receipt()
    }

    companion object {
        @JvmStatic
        fun cases() = Recipe.cases(::First, ::Annotated, ::Coroutine, ::Handle)
    }
}
