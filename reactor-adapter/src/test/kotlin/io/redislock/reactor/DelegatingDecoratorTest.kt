package io.redislock.reactor

import io.redislock.LockOptions
import io.redislock.test.InMemoryLocks
import java.util.function.Function
import org.assertj.core.api.Assertions.assertThat
import org.assertj.core.api.Assertions.assertThatThrownBy
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Test
import reactor.core.publisher.Mono
import reactor.core.publisher.Sinks

/** Kotlin's `by` forwards every abstract method that the class does not override, and no compiler points that out. */
class DelegatingDecoratorTest {

    private val locks = InMemoryLocks()

    @AfterEach
    fun close() {
        locks.close().block()
    }

    @Test
    fun singleFlightIsNotForwardedWithAnUnchangedKey() {
        assertThatThrownBy { Tenant("a", locks).singleFlight("report", Mono.empty()) { Mono.just("of a") } }
            .isInstanceOf(UnsupportedOperationException::class.java)
            .hasMessageContainingAll(Tenant::class.java.name, "must override singleFlight")
    }

    @Test
    fun overrideSharesAFlightOnlyWithinATenant() {
        val loaded = Sinks.empty<Void>()
        val results = listOf("a", "a", "b").mapIndexed { caller, tenant ->
            CompleteTenant(tenant, locks)
                .singleFlight("report", Mono.empty()) { loaded.asMono().thenReturn("$tenant$caller") }
                .toFuture()
        }

        loaded.tryEmitEmpty()

        assertThat(results.map { it.get() }).containsExactly("a0", "a0", "b2")
    }

    private open class Tenant(val name: String, val locks: ReactiveRedisLocks) : ReactiveRedisLocks by locks {

        override fun acquireOrFail(key: String, options: LockOptions): Mono<RedisLock> =
            locks.acquireOrFail("$name:$key", options)
    }

    private class CompleteTenant(name: String, locks: ReactiveRedisLocks) : Tenant(name, locks) {

        override fun <T : Any> singleFlight(
            key: String,
            options: LockOptions,
            lookup: Mono<T>,
            compute: Function<in RedisLock, out Mono<out T>>,
        ): Mono<T> = locks.singleFlight("$name:$key", options, lookup, compute)
    }
}
