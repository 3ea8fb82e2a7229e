package io.redislock.reactor.blocking

import io.redislock.reactor.BlockingLocks
import io.redislock.reactor.locked
import io.redislock.test.InMemoryLocks
import java.io.IOException
import org.assertj.core.api.Assertions.assertThat
import org.assertj.core.api.Assertions.assertThatThrownBy
import org.junit.jupiter.api.Test

class BlockingLocksExtensionsTest {
    private val blocking = BlockingLocks.of(InMemoryLocks())

    @Test
    fun blockNeedsNoTypeArguments() {
        val key: String = blocking.locked("a") { it.key() }
        val none: String? = blocking.locked("a") { null }
        val fenced = blocking.locked(listOf("a", "b"), blocking.defaults().fenced()) { it.getValue("b").fencingToken() }

        assertThat(key).isEqualTo("a")
        assertThat(none).isNull()
        assertThat(fenced).isPresent
    }

    @Test
    fun checkedExceptionIsNotWrapped() {
        val failure = IOException()

        assertThatThrownBy { blocking.locked("a") { throw failure } }.isSameAs(failure)
    }
}
