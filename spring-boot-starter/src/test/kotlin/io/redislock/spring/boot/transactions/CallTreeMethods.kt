package io.redislock.spring.boot.transactions

import io.redislock.spring.boot.Locked
import kotlinx.coroutines.flow.Flow
import org.springframework.transaction.annotation.Propagation
import org.springframework.transaction.annotation.Transactional
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono

/** Methods of every [Shape] that run the body which they are given. There is a bean for each propagation. */
internal interface CallTreeMethods {
    fun mono(body: Mono<Int>): Mono<Int>

    fun flux(body: Flux<Int>): Flux<Int>

    suspend fun suspending(body: suspend () -> Int): Int

    fun flow(body: Flow<Int>): Flow<Int>

    @Locked("#p0", reentrant = true)
    fun lockedMono(key: String, body: Mono<Int>): Mono<Int>

    @Locked("#p0", reentrant = true)
    fun lockedFlux(key: String, body: Flux<Int>): Flux<Int>

    @Locked("#p0", reentrant = true)
    suspend fun lockedSuspending(key: String, body: suspend () -> Int): Int

    @Locked("#p0", reentrant = true)
    fun lockedFlow(key: String, body: Flow<Int>): Flow<Int>

    @Locked("#p0", reentrant = true, finishOnCancel = true)
    fun finishingMono(key: String, body: Mono<Int>): Mono<Int>

    @Locked("#p0", reentrant = true, finishOnCancel = true)
    fun finishingFlux(key: String, body: Flux<Int>): Flux<Int>

    @Locked("#p0", reentrant = true, finishOnCancel = true)
    suspend fun finishingSuspending(key: String, body: suspend () -> Int): Int

    @Locked("#p0", reentrant = true, finishOnCancel = true)
    fun finishingFlow(key: String, body: Flow<Int>): Flow<Int>

    open class WithoutTransaction : CallTreeMethods {
        override fun mono(body: Mono<Int>) = body

        override fun flux(body: Flux<Int>) = body

        override suspend fun suspending(body: suspend () -> Int) = body()

        override fun flow(body: Flow<Int>) = body

        override fun lockedMono(key: String, body: Mono<Int>) = body

        override fun lockedFlux(key: String, body: Flux<Int>) = body

        override suspend fun lockedSuspending(key: String, body: suspend () -> Int) = body()

        override fun lockedFlow(key: String, body: Flow<Int>) = body

        override fun finishingMono(key: String, body: Mono<Int>) = body

        override fun finishingFlux(key: String, body: Flux<Int>) = body

        override suspend fun finishingSuspending(key: String, body: suspend () -> Int) = body()

        override fun finishingFlow(key: String, body: Flow<Int>) = body
    }

    @Transactional
    open class Required : CallTreeMethods by WithoutTransaction()

    @Transactional(propagation = Propagation.REQUIRES_NEW)
    open class RequiresNew : CallTreeMethods by WithoutTransaction()

    @Transactional(propagation = Propagation.NESTED)
    open class Nested : CallTreeMethods by WithoutTransaction()
}
