package io.redislock.examples.coroutines

import io.lettuce.core.RedisClient
import io.redislock.LockNotAcquiredException
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.takeAndAwait
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLockOrNull
import io.redislock.testsupport.Await
import io.redislock.testsupport.EmbeddedRedis
import java.time.Duration
import kotlinx.coroutines.ExperimentalCoroutinesApi
import kotlinx.coroutines.delay
import kotlinx.coroutines.test.currentTime
import kotlinx.coroutines.test.runTest
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Test

/** Runs the manual's retry loop on a real Redis, with its pauses in virtual time. */
@OptIn(ExperimentalCoroutinesApi::class)
internal class OwnRetriesTest {
    private val redis = EmbeddedRedis.start()
    private val client = RedisClient.create(redis.uri())
    private val locks = ReactiveRedisLocks.create(client)
    private var charges = 0

    // snippet: kotlin-retries
    suspend fun pay(id: String): String {
        val once = locks.defaults().noWait()
        for (pauseMillis in listOf(100L, 500L, 2_000L)) {
            val receipt = locks.withLockOrNull("order:$id", once) { charge(id) }
            if (receipt != null) return receipt
            delay(pauseMillis)
        }
        return locks.withLockAndAwait("order:$id", once) { charge(id) } // throws if the lock is still busy
    }
    // end

    private fun charge(id: String) = "charge ${++charges} of $id"

    @AfterEach
    fun close() {
        locks.close().block(Await.PATIENCE)
        client.close()
        redis.close()
    }

    @Test
    fun aFreeLockIsUsedAtOnce() =
        runTest {
            assertThat(pay("7")).isEqualTo("charge 1 of 7")
            assertThat(currentTime).isZero()
        }

    @Test
    fun aLockThatStaysBusyFailsAfterTheLastPause() =
        runTest {
            locks.takeAndAwait("order:7", "another", Duration.ofMinutes(1))

            assertThat(runCatching { pay("7") }.exceptionOrNull()).isInstanceOf(LockNotAcquiredException::class.java)
            assertThat(currentTime).isEqualTo(2_600)
            assertThat(charges).isZero()
        }
}
