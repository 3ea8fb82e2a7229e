package io.redislock.reactor.work

import io.redislock.LockOptions
import io.redislock.reactor.BlockingLocks
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.RedisLock
import io.redislock.reactor.coroutineTest
import io.redislock.reactor.support.PlainDecorator
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLockAsFlow
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import kotlinx.coroutines.flow.flowOf
import kotlinx.coroutines.flow.toList
import org.assertj.core.api.Assertions.assertThat
import org.assertj.core.api.Assertions.assertThatIllegalStateException
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource
import reactor.core.publisher.Mono

/** A decorator emits a lock that it has already released. */
internal class ReleasedBeforeWorkTest {
    enum class Form(val call: (ReactiveRedisLocks, () -> Int) -> Any?) {
        MONO({ locks, work -> locks.withLock("key") { Mono.just(work()) }.block(Await.PATIENCE) }),
        FLUX({ locks, work -> locks.withLockMany("key") { Mono.just(work()) }.blockLast(Await.PATIENCE) }),
        CALLABLE({ locks, work -> locks.withLockCallable("key") { work() }.block(Await.PATIENCE) }),
        BLOCKING({ locks, work -> BlockingLocks.of(locks).withLock<Int, RuntimeException>("key") { work() } }),
        SUSPENDING({ locks, work -> coroutineTest { locks.withLockAndAwait("key") { work() } } }),
        FLOW({ locks, work -> coroutineTest { locks.withLockAsFlow("key") { flowOf(work()) }.toList() } }),
    }

    private val releasing = object : PlainDecorator(InMemoryLocks()) {
        override fun acquireOrFail(key: String, options: LockOptions): Mono<RedisLock> =
            super.acquireOrFail(key, options).delayUntil(RedisLock::release)
    }

    @ParameterizedTest
    @EnumSource
    fun everyFormFailsAlikeWithoutCallingItsWork(form: Form) {
        var calls = 0

        assertThatIllegalStateException().isThrownBy { form.call(releasing) { ++calls } }
            .withMessage("The lock \"key\" was released before its work could begin")
        assertThat(calls).isZero()
    }
}
