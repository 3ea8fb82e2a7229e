package io.redislock.spring.boot.advice

import io.github.resilience4j.retry.annotation.Retry
import io.github.resilience4j.timelimiter.annotation.TimeLimiter
import io.micrometer.observation.annotation.Observed
import io.redislock.spring.boot.Locked
import jakarta.validation.constraints.NotNull
import java.util.concurrent.CancellationException
import kotlinx.coroutines.NonCancellable
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.delay
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.reactor.ReactorContext
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.withContext
import org.springframework.cache.annotation.Cacheable
import org.springframework.security.access.prepost.PreAuthorize
import org.springframework.transaction.annotation.Transactional
import org.springframework.validation.annotation.Validated
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.util.context.Context

/** A locked method of each shape, with the annotations of every [Neighbor]. */
@PreAuthorize("hasAuthority('pay')")
@Retry(name = "matrix")
@TimeLimiter(name = "matrix")
@Cacheable("matrix")
@Transactional
@Validated
@Observed
internal open class AdvisedMethods {
    @Locked("#a0.key")
    open fun single(@NotNull body: WitnessedBody): Mono<String> = body.call()

    @Locked("#a0.key")
    open fun many(@NotNull body: WitnessedBody): Flux<String> = body.call().flux().startWith("first")

    @Locked("#a0.key")
    open suspend fun suspending(@NotNull body: WitnessedBody): String = body.awaitAndCleanUp()

    @Locked("#a0.key")
    open fun flowing(@NotNull body: WitnessedBody): Flow<String> = flow {
        emit("first")
        emit(body.awaitAndCleanUp())
    }
}

private suspend fun WitnessedBody.awaitAndCleanUp(): String {
    val context = currentCoroutineContext()[ReactorContext]?.context ?: Context.empty()
    val end = begin("the coroutine", context)
    try {
        return call().awaitSingle()
    } catch (cancelled: CancellationException) {
        withContext(NonCancellable) { delay(80) } // longer than the margin before a rollback
        throw cancelled
    } finally {
        checkTransaction(context)
        end.run()
    }
}
