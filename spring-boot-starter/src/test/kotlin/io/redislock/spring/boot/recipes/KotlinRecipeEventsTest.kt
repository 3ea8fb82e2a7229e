package io.redislock.spring.boot.recipes

import io.redislock.LockLostException
import io.redislock.spring.boot.support.CronRecipe
import io.redislock.spring.boot.support.DatabaseRecipe
import io.redislock.spring.boot.support.Outcome
import io.redislock.spring.boot.support.Outcome.Work
import io.redislock.spring.boot.support.Recipe
import io.redislock.spring.boot.support.RecipeTrial
import io.redislock.spring.boot.transactions.RolledBackFormsTest
import io.redislock.testsupport.RecipeEvent
import io.redislock.testsupport.Step
import java.util.function.Supplier
import kotlinx.coroutines.flow.collect
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.reactor.mono
import org.junit.jupiter.api.Tag
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.MethodSource
import org.springframework.context.ApplicationContext
import org.springframework.context.support.GenericApplicationContext
import org.springframework.jdbc.datasource.DataSourceTransactionManager
import org.springframework.r2dbc.connection.R2dbcTransactionManager
import org.springframework.transaction.reactive.TransactionalOperator
import org.springframework.transaction.support.TransactionTemplate
import reactor.core.publisher.Mono

/** Takes each recipe of the manual's Kotlin page through the events that it can meet. */
@Tag("slow")
internal class KotlinRecipeEventsTest {
    @ParameterizedTest(name = "{0}: {1}")
    @MethodSource("cases")
    fun recipeBehavesAsItsPageSays(recipe: Recipe, outcome: Outcome) = RecipeTrial.assertOutcome(recipe, outcome)

    private class Endpoint : Recipe("order:7") {
        private val orders = OrderController { step.await().let { "receipt" } }

        override fun register(beans: GenericApplicationContext) = beans.add { orders }

        override fun call(instance: ApplicationContext) = mono { instance.bean<OrderController>().pay("7") }

        override fun request() = "POST /orders/7/payment"

        override fun isIdempotent() = true
    }

    /** The step follows the update. */
    private class Transaction : DatabaseRecipe("account", "account:7"), Balances {
        init {
            execute("INSERT INTO account (id, balance) VALUES ('7', 0)")
        }

        override fun register(beans: GenericApplicationContext) {
            super.register(beans)
            beans.add { TransactionalOperator.create(beans.bean<R2dbcTransactionManager>()) }
            beans.add { Deposits(locks(beans), beans.bean(), this) }
        }

        override fun call(instance: ApplicationContext) = mono { instance.bean<Deposits>().deposit("7", 1) }

        override fun writes(instance: ApplicationContext) = number("SELECT balance FROM account")

        override suspend fun find(id: String): Long =
            database.sql("SELECT balance FROM account").mapValue(Long::class.javaObjectType).one().awaitSingle()

        override suspend fun save(id: String, balance: Long) {
            database.sql("UPDATE account SET balance = $balance").then().awaitSingleOrNull()
            step.await()
        }
    }

    private class Job : CronRecipe("invoices") {
        override fun register(beans: GenericApplicationContext) {
            super.register(beans)
            beans.add { Jobs { step.await() } }
        }

        override fun call(instance: ApplicationContext) = mono { instance.bean<Jobs>().invoices() }
    }

    /** Inside the retries for a failover, which must not repeat work that has begun. */
    private class SeveralKeys : Recipe("seat:A1", "seat:A2") {
        override fun call(instance: ApplicationContext) = mono {
            val bookings = Bookings(locks(instance)) { step.await() }
            retryIfUnavailable { bookings.book(listOf("A1", "A2")) }
        }
    }

    /** The step follows the insert, and no cancel interrupts it. */
    private class Jdbc : Recipe("account:7") {
        private val database = RolledBackFormsTest.Database()

        init {
            expectAtYourOwnCancel(Work.FINISHES)
            expect(
                Outcome(RecipeEvent.SHUTDOWN, Work.FINISHES, null),
                Outcome(RecipeEvent.SHUTDOWN, Work.RUNS_ON_WITHOUT_EFFECT, LockLostException::class.java),
                Outcome(RecipeEvent.HANGING_STEP, Work.RUNS_ON_WITHOUT_EFFECT, LockLostException::class.java),
                Outcome(RecipeEvent.LOSS, Work.RUNS_ON_WITHOUT_EFFECT, LockLostException::class.java),
            )
        }

        override fun register(beans: GenericApplicationContext) =
            beans.add { DataSourceTransactionManager(database.dataSource!!) }

        override fun call(instance: ApplicationContext) = mono {
            RolledBackFormsTest.Bank(locks(instance)) { _, _ ->
                TransactionTemplate(instance.bean<DataSourceTransactionManager>()).executeWithoutResult {
                    database.write()
                    step.runBlocking()
                }
            }.deposit(7, 1)
        }

        override fun writes(instance: ApplicationContext) = database.rows().toLong()
    }

    /** No property shortens its maximum hold of ten minutes. */
    private class Events : Recipe("events") {
        init {
            skip(RecipeEvent.HANGING_STEP)
            expect(
                Outcome(RecipeEvent.DISCONNECT, Work.IS_CANCELLED, null),
                Outcome(RecipeEvent.SHUTDOWN, Work.IS_CANCELLED, LockLostException::class.java),
            )
        }

        override fun register(beans: GenericApplicationContext) = beans.add {
            EventController(locks(beans)) {
                flow {
                    emit("event")
                    step.await()
                }
            }
        }

        override fun call(instance: ApplicationContext) = mono { instance.bean<EventController>().events().collect() }

        override fun request() = "GET /events"
    }

    /** Its sibling is its own second write. */
    private class ParallelWrites : Recipe("profile:7") {
        @Volatile private var updateIndex: suspend (String) -> Unit = {}

        init {
            expect(Outcome(RecipeEvent.SIBLING_FAILURE, Work.FINISHES, ArithmeticException::class.java))
        }

        override fun call(instance: ApplicationContext) =
            mono { Profiles(locks(instance), { step.await() }, updateIndex).save("7") }

        override fun besideSibling(call: Mono<*>): Mono<*> =
            call.doFirst { updateIndex = { sibling.await() } }.doOnTerminate { updateIndex = {} }
    }

    companion object {
        @JvmStatic
        fun cases() = Recipe.cases(::Endpoint, ::Transaction, ::Job, ::SeveralKeys, ::Jdbc, ::Events, ::ParallelWrites)
    }
}

private suspend fun Step.await() {
    run().awaitSingleOrNull()
}

private inline fun <reified T : Any> ApplicationContext.bean(): T = getBean(T::class.java)

private inline fun <reified T : Any> GenericApplicationContext.add(crossinline bean: () -> T) =
    registerBean(T::class.java, Supplier { bean() })
