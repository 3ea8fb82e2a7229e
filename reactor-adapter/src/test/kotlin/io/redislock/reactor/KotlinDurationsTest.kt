package io.redislock.reactor

import io.lettuce.core.RedisClient
import io.redislock.LockOptions
import io.redislock.reactor.support.VirtualLocks
import io.redislock.testsupport.Await
import io.redislock.testsupport.RedisServer
import java.time.Duration as JavaDuration
import kotlin.time.Duration
import kotlin.time.Duration.Companion.days
import kotlin.time.Duration.Companion.hours
import kotlin.time.Duration.Companion.microseconds
import kotlin.time.Duration.Companion.milliseconds
import kotlin.time.Duration.Companion.nanoseconds
import kotlin.time.Duration.Companion.seconds
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.async
import kotlinx.coroutines.runBlocking
import org.assertj.core.api.Assertions.assertThat
import org.assertj.core.api.Assertions.assertThatIllegalArgumentException
import org.junit.jupiter.api.Test
import reactor.core.publisher.Mono

internal class KotlinDurationsTest {
    private val defaults = LockOptions.defaults()

    private class Option(
        val argument: String,
        val inKotlin: (Duration) -> LockOptions,
        val inJava: (JavaDuration) -> LockOptions,
    )

    private val finiteOptions = listOf(
        Option("expiry", { defaults.expiry(it) }, { defaults.expiry(it) }),
        Option("retryDelay", { defaults.retry(3, it) }, { defaults.retry(3, it) }),
        Option("maxRetryDelay", { defaults.maxRetryDelay(it) }, { defaults.maxRetryDelay(it) }),
        Option("commandTimeout", { defaults.commandTimeout(it) }, { defaults.commandTimeout(it) }),
        Option("holdAtLeast", { defaults.holdAtLeast(it) }, { defaults.holdAtLeast(it) }),
        Option("holdAfter", { defaults.holdAfter(it) }, { defaults.holdAfter(it) }),
    )
    private val limits = listOf(
        Option("waitAtMost", { defaults.waitAtMost(it) }, { defaults.waitAtMost(it) }),
        Option("maxHold", { defaults.autoRenew(it) }, { defaults.autoRenew(it) }),
    )

    @Test
    fun finiteDurationIsAcceptedOrRejectedAsInJava() {
        val durations = mapOf(
            5.seconds to JavaDuration.ofSeconds(5),
            Duration.ZERO to JavaDuration.ZERO,
            1.nanoseconds to JavaDuration.ofNanos(1),
            3_999.microseconds to JavaDuration.ofNanos(3_999_000),
            (-1).nanoseconds to JavaDuration.ofNanos(-1),
            (-1_500).milliseconds to JavaDuration.ofMillis(-1_500),
            100_000.days to JavaDuration.ofDays(100_000),
            110_000.days to JavaDuration.ofDays(110_000),
            50_000_000_000.days to JavaDuration.ofDays(50_000_000_000),
        )
        for (option in finiteOptions + limits) {
            for ((inKotlin, inJava) in durations) {
                assertThat(outcome { option.inKotlin(inKotlin) })
                    .describedAs("${option.argument} of $inKotlin")
                    .isEqualTo(outcome { option.inJava(inJava) })
            }
        }
    }

    @Test
    fun handleIsRenewedUnlessItsCallNamesAnExpiry(): Unit = VirtualLocks().use { virtual ->
        val locks = virtual.locksWith(defaults.expiry(10.seconds))
        val handles = runBlocking {
            listOf(
                locks.acquireAndAwait("plain"),
                locks.acquireAndAwait("patient", locks.defaults().waitAtMost(1.hours)),
                locks.acquireAndAwait("named", locks.defaults().expiry(10.seconds)),
                locks.acquireAndAwait("four arguments", JavaDuration.ofSeconds(10), 0, JavaDuration.ofSeconds(1)),
            )
        }

        virtual.pass(JavaDuration.ofSeconds(35))

        assertThat(handles.map { it?.isAcquired }).containsExactly(true, true, false, false)
    }

    private fun outcome(options: () -> LockOptions): Any = runCatching(options).getOrElse { it.toString() }

    @Test
    fun onlyTheLimitsMayBeInfinite() {
        for (option in finiteOptions) {
            assertThatIllegalArgumentException().isThrownBy { option.inKotlin(Duration.INFINITE) }
                .withMessageStartingWith("${option.argument} must be finite: Infinity")
        }
    }

    @Test
    fun negativeInfinityIsRejected() {
        for (option in finiteOptions + limits) {
            assertThatIllegalArgumentException().isThrownBy { option.inKotlin(-Duration.INFINITE) }
                .withMessageStartingWith("${option.argument} must")
        }
    }

    @Test
    fun infiniteHoldAndWaitOutlastTheDefaults() {
        VirtualLocks().use { virtual ->
            val endless = defaults.expiry(1.hours).waitAtMost(Duration.INFINITE).autoRenew(Duration.INFINITE)
            val holder = virtual.locks.withLock("b", endless) { Mono.never<String>() }.toFuture()
            val waiter = virtual.locks.withLock("b", endless) { Mono.just("one key") }.toFuture()
            val ofSeveral = virtual.locks.withLocks(listOf("a", "b"), endless) { Mono.just("two keys") }.toFuture()

            virtual.pass(JavaDuration.ofHours(3))

            assertThat(listOf(holder, waiter, ofSeveral)).noneMatch { it.isDone }
            holder.cancel(true)
            virtual.pass(JavaDuration.ofSeconds(5))
            assertThat(waiter).isCompletedWithValue("one key")
            assertThat(ofSeveral).isCompletedWithValue("two keys")
        }
    }

    @Test
    fun infiniteLimitsLeaveTheExpiryInRedisAsItIs() {
        val key = "KotlinDurationsTest"
        val endless = defaults.waitAtMost(Duration.INFINITE).autoRenew(Duration.INFINITE).fenced()
        RedisServer.shared().use { server ->
            RedisClient.create(server.uri()).use { client ->
                val redis = client.connect().sync()
                val locks = ReactiveRedisLocks.create(client)
                coroutineTest {
                    val holder = checkNotNull(locks.acquireAndAwait(key, endless))
                    val waiter = async(start = CoroutineStart.UNDISPATCHED) {
                        locks.withLockAndAwait(key, endless) { redis.pttl(key) }
                    }
                    holder.releaseAndAwait()

                    assertThat(waiter.await()).isBetween(1, 30_000)
                }
                locks.close().block(Await.PATIENCE)
            }
        }
    }
}
