package shop

import io.redislock.LockNotAcquiredException
import io.redislock.LockUnavailableException
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.autoRenew
import io.redislock.reactor.commandTimeout
import io.redislock.reactor.expiry
import io.redislock.reactor.holdAfter
import io.redislock.reactor.holdAtLeast
import io.redislock.reactor.isLockBusy
import io.redislock.reactor.isLockUnavailable
import io.redislock.reactor.maxRetryDelay
import io.redislock.reactor.queryAndAwait
import io.redislock.reactor.retry
import io.redislock.reactor.waitAtMost
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLocksOrNull
import io.redislock.spring.boot.Locked
import java.util.concurrent.TimeUnit
import kotlin.time.Duration
import kotlin.time.Duration.Companion.seconds
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.Job
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.cancelAndJoin
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.toList
import kotlinx.coroutines.launch
import kotlinx.coroutines.runBlocking
import org.junit.jupiter.api.AfterAll
import org.junit.jupiter.api.Assertions.assertEquals
import org.junit.jupiter.api.Assertions.assertFalse
import org.junit.jupiter.api.Assertions.assertNotNull
import org.junit.jupiter.api.Assertions.assertNull
import org.junit.jupiter.api.Assertions.assertTrue
import org.junit.jupiter.api.BeforeAll
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.Timeout
import org.junit.jupiter.api.assertThrows
import org.springframework.beans.factory.annotation.Autowired
import org.springframework.boot.SpringBootConfiguration
import org.springframework.boot.autoconfigure.EnableAutoConfiguration
import org.springframework.boot.test.context.SpringBootTest
import org.springframework.context.annotation.Import
import org.springframework.test.context.DynamicPropertyRegistry
import org.springframework.test.context.DynamicPropertySource
import redis.embedded.RedisServer
import redis.embedded.ports.EphemeralPortProvider

@SpringBootTest(properties = ["redislock.expiry=1m", "redislock.command-timeout=1m"]) // for a busy machine
@Timeout(2, unit = TimeUnit.MINUTES)
class OldestKotlinTest(@Autowired val locks: ReactiveRedisLocks, @Autowired val shop: Shop) {

    @Test
    fun versionsAreThoseOfSpringBoot() {
        assertEquals("1.9.25", KotlinVersion.CURRENT.toString())
        assertEquals("1.8.1", Job::class.java.getResource("/META-INF/kotlinx_coroutines_core.version")?.readText())
    }

    @Test
    fun blockRunsWhileRedisHasTheLock(): Unit = runBlocking {
        locks.withLockAndAwait("block") { lock -> assertEquals(lock.value(), locks.queryAndAwait("block")) }

        assertNull(locks.queryAndAwait("block"))
    }

    @Test
    fun suspendingMethodRunsWhileRedisHasTheLock(): Unit = runBlocking {
        assertNotNull(shop.locked("method") { locks.queryAndAwait("method") })

        assertNull(locks.queryAndAwait("method"))
    }

    @Test
    fun flowIsCollectedWhileRedisHasTheLock(): Unit = runBlocking {
        assertEquals(listOf(true), shop.isTaken("flow").toList())

        assertNull(locks.queryAndAwait("flow"))
    }

    @Test
    fun methodDoesNotRunWhileAnotherOwnerHasTheLock(): Unit = runBlocking {
        val other = locks.acquire("busy").block()

        assertThrows<LockNotAcquiredException> { shop.locked("busy") { error("ran unlocked") } }

        other?.release()?.block()
    }

    @Test
    fun cancelledMethodReleasesTheLock(): Unit = runBlocking {
        val begun = CompletableDeferred<Unit>()
        val call = launch {
            shop.locked("cancelled") {
                begun.complete(Unit)
                awaitCancellation()
            }
        }
        begun.await()

        call.cancelAndJoin()

        assertEquals("free", locks.withLockAndAwait("cancelled") { "free" })
    }

    @Test
    fun linkageErrorInAMethodFailsTheCallAndReleasesTheLock(): Unit = runBlocking {
        assertThrows<NoSuchMethodError> { shop.locked("linkage") { throw NoSuchMethodError("of another library") } }

        assertEquals("free", locks.withLockAndAwait("linkage") { "free" })
    }

    @Test
    fun optionsTakeKotlinDurations() {
        val options = locks.defaults().expiry(9.seconds).retry(1, 2.seconds).maxRetryDelay(3.seconds)
            .commandTimeout(4.seconds).holdAtLeast(5.seconds).holdAfter(6.seconds)
            .waitAtMost(7.seconds).autoRenew(Duration.INFINITE)

        val durations = with(options) {
            listOf(expiry(), retryDelay(), maxRetryDelay(), commandTimeout(), holdAtLeast(), holdAfter())
        }
        assertEquals(listOf(9L, 2L, 3L, 4L, 5L, 6L), durations.map { it.seconds })
        assertEquals(7, options.waitAtMost().get().seconds)
        assertEquals(36_500, options.maxHold().get().toDays())
        assertThrows<IllegalArgumentException> { options.expiry(Duration.INFINITE) }
    }

    @Test
    fun busyLockIsToldFromAnUnavailableOne(): Unit = runBlocking {
        locks.withLockAndAwait("told") {
            val failure = assertThrows<LockNotAcquiredException> { shop.locked("told") { error("ran unlocked") } }

            assertTrue(failure.isLockBusy)
            assertFalse(failure.isLockUnavailable)
        }
        assertTrue(LockUnavailableException("told", "no reply", null, false).isLockUnavailable)
    }

    @Test
    fun blockIsSkippedIfOneOfItsKeysIsBusy(): Unit = runBlocking {
        val keys = listOf("first", "second")

        locks.withLockAndAwait("second") { assertNull(locks.withLocksOrNull(keys, locks.defaults().noWait()) { 1 }) }

        assertEquals(2, locks.withLocksOrNull(keys) { held -> held.size })
    }

    @SpringBootConfiguration(proxyBeanMethods = false)
    @EnableAutoConfiguration
    @Import(Shop::class)
    class Application

    open class Shop(private val locks: ReactiveRedisLocks) {

        @Locked("#key", waitAtMost = "0s")
        open suspend fun locked(key: String, work: suspend () -> String?): String? = work()

        @Locked("#key")
        open fun isTaken(key: String): Flow<Boolean> = flow { emit(locks.queryAndAwait(key) != null) }
    }

    companion object {

        private val REDIS = RedisServer(EphemeralPortProvider().next())

        @BeforeAll
        @JvmStatic
        fun startRedis() = REDIS.start()

        @AfterAll
        @JvmStatic
        fun stopRedis() = REDIS.stop()

        @DynamicPropertySource
        @JvmStatic
        fun whereRedisIs(properties: DynamicPropertyRegistry) {
            properties.add("spring.data.redis.port") { REDIS.ports()[0] }
            properties.add("redislock.key-prefix") { "lock:" }
        }
    }
}
