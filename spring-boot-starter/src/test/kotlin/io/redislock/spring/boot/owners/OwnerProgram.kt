package io.redislock.spring.boot.owners

import io.redislock.LockOptions
import java.time.Duration
import kotlin.random.Random

internal enum class Owner { NONE, R2DBC, JDBC, RESPONSE }

/** All times are in milliseconds. */
internal data class LockCall(
    val id: Int,
    val pause: Long,
    val keys: List<Int>,
    val options: LockOptions,
    val work: Long,
    val timeout: Long?,
    val coroutine: Boolean,
)

/**
 * Parallel branches of lock calls that follow each other.
 *
 * @param rivals for how long another process holds some keys at the start. A response's handler has the keys 0 and 1.
 */
internal data class OwnerProgram(val owner: Owner, val branches: List<List<LockCall>>, val rivals: Map<Int, Long>) {
    companion object {
        const val KEYS = 4

        fun generate(random: Random, owner: Owner): OwnerProgram {
            var calls = 0
            val fenced = random.nextInt(4) == 0
            return OwnerProgram(
                owner,
                List(random.nextInt(1, 4)) { List(random.nextInt(1, 4)) { random.call(calls++, owner, fenced) } },
                (2 until KEYS).filter { random.nextBoolean() }.associateWith { random.millis(100) },
            )
        }

        /** A JDBC transaction keeps no lock of a pipeline. */
        private fun Random.call(id: Int, owner: Owner, fenced: Boolean) = LockCall(
            id,
            pause = millis(20),
            keys = List(if (nextInt(4) == 0) 3 else 1) { if (nextBoolean()) 0 else nextInt(KEYS) }.distinct().sorted(),
            options = options(fenced),
            work = millis(50),
            timeout = if (nextInt(4) == 0) millis(60) else null,
            coroutine = owner == Owner.JDBC || nextInt(4) == 0,
        )

        private fun Random.options(fenced: Boolean): LockOptions {
            val changes = listOf<LockOptions.() -> LockOptions>(
                { holdAtLeast(duration(100)) },
                { holdAfter(duration(30)) },
                { expiry(Duration.ofMinutes(10)) },
                { autoRenew(duration(200)) },
                { expiry(duration(20).plusSeconds(20)).noRenewal() },
                { readLock() },
                { noWait() },
            )
            val waiting = LockOptions.defaults().waitAtMost(duration(200))
            return changes.filter { nextInt(6) == 0 }
                .fold(if (fenced && nextInt(8) > 0) waiting.fenced() else waiting) { soFar, change -> soFar.change() }
        }

        private fun Random.duration(seconds: Int) = Duration.ofMillis(millis(seconds))

        private fun Random.millis(seconds: Int) = nextLong(1000, seconds * 1000L)
    }
}
