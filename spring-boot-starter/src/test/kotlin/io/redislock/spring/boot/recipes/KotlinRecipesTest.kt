package io.redislock.spring.boot.recipes

import io.redislock.LockOptions
import io.redislock.LockUnavailableException
import io.redislock.reactor.isLockBusy
import io.redislock.reactor.isLockUnavailable
import io.redislock.reactor.withLockAndAwait
import io.redislock.spring.boot.RedisLockAutoConfiguration
import io.redislock.test.InMemoryLocks
import kotlin.time.Duration.Companion.seconds
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.ExperimentalCoroutinesApi
import kotlinx.coroutines.delay
import kotlinx.coroutines.launch
import kotlinx.coroutines.test.currentTime
import kotlinx.coroutines.test.runTest
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Assertions.assertTrue
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.assertThrows
import org.mockito.Mockito.mock
import org.springframework.boot.autoconfigure.AutoConfigurations
import org.springframework.boot.test.context.runner.ApplicationContextRunner
import org.springframework.scheduling.TaskScheduler
import org.springframework.scheduling.config.ScheduledTaskHolder
import org.springframework.test.web.reactive.server.WebTestClient

/** Runs the recipes of the manual's Kotlin page. */
@OptIn(ExperimentalCoroutinesApi::class)
internal class KotlinRecipesTest {

    // snippet: kotlin-test
    private val locks = InMemoryLocks(LockOptions.defaults().noWait())

    @Test
    fun busySeatFailsTheBooking() = runTest {
        locks.makeBusy("seat:A2")
        assertTrue(assertThrows<Exception> { Bookings(locks).book(listOf("A1", "A2")) }.isLockBusy)
    }
    // end

    private val runner = ApplicationContextRunner()
        .withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration::class.java))
        .withBean(InMemoryLocks::class.java, { locks })
        .withBean("taskScheduler", TaskScheduler::class.java, { mock(TaskScheduler::class.java) })

    @Test
    fun seatsAreBookedTogetherOrNotAtAll() = runTest {
        val bookings = Bookings(locks)

        assertThat(bookings.book(listOf("A1", "A2"))).isTrue()
        assertThat(bookings.book(listOf("A3", "A2"))).isFalse()
        assertThat(bookings.book(listOf("A3"))).isTrue()
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    fun repeatedPaymentIsRefusedAndThenGetsTheReceipt() {
        var charges = 0
        val begun = CompletableDeferred<Unit>()
        val receipt = CompletableDeferred<String>()
        val orders = OrderController {
            charges++
            begun.complete(Unit)
            receipt.await()
        }
        runner.withBean(OrderController::class.java, { orders }).run { context ->
            val controller = context.getBean(OrderController::class.java)
            runTest {
                launch { controller.pay("7") }
                begun.await()
                assertTrue(assertThrows<Exception> { controller.pay("7") }.isLockBusy)
                receipt.complete("receipt")
            }

            val repeated = WebTestClient.bindToController(controller).build().post().uri("/orders/7/payment").exchange()

            assertThat(repeated.returnResult(String::class.java).responseBody.blockLast()).isEqualTo("receipt")
            assertThat(charges).isEqualTo(1)
        }
    }

    @Test
    fun jobThatIsTriggeredTwiceRunsOnce() {
        var runs = 0
        runner.withBean(Jobs::class.java, { Jobs { runs++ } }).run { context ->
            val job = context.getBean(ScheduledTaskHolder::class.java).scheduledTasks.single()

            repeat(2) { job.task.runnable.run() }

            assertThat(runs).isEqualTo(1)
        }
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    fun lockedFunctionIsRetriedUntilRedisIsBack() {
        runner.withBean(OrderController::class.java, { OrderController { "receipt" } }).run { context ->
            runTest {
                locks.makeUnavailable()
                launch {
                    delay(20.seconds)
                    locks.makeAvailable()
                }

                val receipt = retryIfUnavailable { context.getBean(OrderController::class.java).pay("7") }

                assertThat(receipt).isEqualTo("receipt")
            }
        }
    }

    @Test
    fun retriesEndAfterAMinute() = runTest {
        locks.makeUnavailable()

        val failure = assertThrows<Exception> { retryIfUnavailable { Bookings(locks).book(listOf("A1")) } }

        assertTrue(failure.isLockUnavailable)
        assertThat(currentTime).isEqualTo(60_000)
    }

    @Test
    fun workThatHasBegunIsNotRetried() = runTest {
        val unreachable = InMemoryLocks().apply { makeUnavailable() }

        assertThrows<LockUnavailableException> {
            retryIfUnavailable { locks.withLockAndAwait("outer") { unreachable.withLockAndAwait("inner") {} } }
        }
        assertThat(currentTime).isZero()
    }
}
