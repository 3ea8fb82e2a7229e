package io.redislock.spring.boot.coroutines

import io.redislock.LockUnavailableException
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.Contexts
import io.redislock.spring.boot.Locked
import io.redislock.testsupport.Await
import io.redislock.testsupport.RedisServer
import java.util.concurrent.Executors
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.asCoroutineDispatcher
import kotlinx.coroutines.cancel
import kotlinx.coroutines.ensureActive
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.emptyFlow
import kotlinx.coroutines.flow.toList
import kotlinx.coroutines.future.future
import kotlinx.coroutines.launch
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.EnumSource

/** A coroutine that repeats a refused `@Locked` call at once must not keep its dispatcher's thread. */
internal class SuspendingLoopTest {
    enum class Call(val run: suspend Orders.() -> Any?) {
        VALUE({ value() }),
        SUSPENDING_FLOW({ elements().toList() }),
        FLOW({ flow().toList() }),
    }

    @ParameterizedTest
    @EnumSource
    fun otherCoroutineRunsBesideALoopOnClosedLocks(call: Call) {
        Contexts.on(RedisServer.shared()).withUserConfiguration(Orders::class.java).run { context ->
            val orders = context.getBean(Orders::class.java)
            context.getBean(ReactiveRedisLocks::class.java).close().block(Await.PATIENCE)
            Executors.newSingleThreadExecutor().asCoroutineDispatcher().use { oneThread ->
                val scope = CoroutineScope(oneThread)
                val ended = scope.future {
                    val other = launch { }
                    while (!other.isCompleted) {
                        ensureActive()
                        assertThat(runCatching { call.run(orders) }.exceptionOrNull())
                            .isInstanceOf(LockUnavailableException::class.java)
                    }
                }
                try {
                    assertThat(ended).succeedsWithin(Await.PATIENCE)
                } finally {
                    scope.cancel()
                }
            }
        }
    }

    open class Orders {
        @Locked("'orders'")
        open suspend fun value(): String = "done"

        @Locked("'orders'")
        open suspend fun elements(): Flow<String> = emptyFlow()

        @Locked("'orders'")
        open fun flow(): Flow<String> = emptyFlow()
    }
}
