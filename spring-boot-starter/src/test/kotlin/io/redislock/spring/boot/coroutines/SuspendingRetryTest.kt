package io.redislock.spring.boot.coroutines

import io.github.resilience4j.retry.annotation.Retry
import io.redislock.spring.boot.Contexts
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.support.Refusal
import io.redislock.testsupport.RedisServer
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.emptyFlow
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import reactor.core.publisher.Mono

internal class SuspendingRetryTest {
    @Test
    fun functionThatIsNeverRetriedIsNotRefusedForASkippedRetry() {
        Contexts.on(RedisServer.shared()).withUserConfiguration(Jobs::class.java).run { context ->
            assertThat(Refusal.linesOf(context)).singleElement().asString().contains("Jobs.publisher", "skipped-retry")
        }
    }

    @Retry(name = "job")
    open class Jobs {
        @Locked("'job'", skipIfBusy = true, atLeast = "10m")
        open suspend fun value(): String? = "done"

        @Locked("'job'", skipIfBusy = true, atLeast = "10m")
        open suspend fun unit() = Unit

        @Locked("'job'", skipIfBusy = true, atLeast = "10m")
        open suspend fun elements(): Flow<String> = emptyFlow()

        @Locked("'job'", skipIfBusy = true, atLeast = "10m")
        open fun flow(): Flow<String> = emptyFlow()

        @Locked("'job'", skipIfBusy = true, atLeast = "10m")
        open fun publisher(): Mono<String> = Mono.empty()
    }
}
