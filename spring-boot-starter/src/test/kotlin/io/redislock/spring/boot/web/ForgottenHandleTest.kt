package io.redislock.spring.boot.web

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.RedisLock
import io.redislock.spring.boot.support.WebFluxApplication
import io.redislock.testsupport.Await
import java.lang.ref.WeakReference
import java.util.UUID
import java.util.concurrent.CopyOnWriteArrayList
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.springframework.context.annotation.AnnotatedBeanDefinitionReader
import org.springframework.web.server.ServerWebExchange
import reactor.core.publisher.Mono

internal class ForgottenHandleTest {
    enum class Mistake(val work: (RedisLock, ServerWebExchange) -> Mono<String>) {
        EARLY_RETURN({ _, _ -> Mono.just("early") }),
        DEFAULT_IF_EMPTY({ lock, _ -> Mono.empty<String>().delayUntil { lock.release() }.defaultIfEmpty("none") }),
        ON_ERROR_RETURN({ lock, _ ->
            Mono.error<String>(IllegalStateException()).delayUntil { lock.release() }.onErrorReturn("failed")
        }),
        RELEASE_WITHOUT_SUBSCRIBER({ lock, _ -> Mono.just("done").doFinally { lock.release() } }),
        ATTRIBUTE({ lock, exchange -> Mono.just("done").doOnNext { exchange.attributes["lock"] = lock } }),
        COMMIT_ACTION({ lock, exchange ->
            Mono.just("done").doOnNext { exchange.response.beforeCommit { Mono.just(lock).then() } }
        }),
    }

    /** The connections stay open meanwhile. */
    @Test
    fun handleThatAHandlerForgetsIsCollected() = WebFluxApplication.start(
        { AnnotatedBeanDefinitionReader(it).register(Visits::class.java) },
        "server.shutdown=immediate",
    ).use { shop ->
        val locks = shop.getBean(ReactiveRedisLocks::class.java)
        val handles = CopyOnWriteArrayList<Pair<String, WeakReference<RedisLock>>>()
        val visits = listOf("single", "empty", "streamed", "error").flatMap { response ->
            Mistake.entries.map { mistake ->
                shop.getBean(Visits::class.java).open("POST /$response") { exchange ->
                    locks.acquireOrFail(UUID.randomUUID().toString())
                        .doOnNext { handles += "$mistake, $response" to WeakReference(it) }
                        .flatMap { mistake.work(it, exchange) }.flux()
                }.apply { awaitEnd() }
            }
        }

        fun findReachable() = System.gc().let { handles.filter { !it.second.refersTo(null) }.map { it.first } }
        Await.within(Await.PATIENCE) { findReachable().isEmpty() }

        assertThat(handles).hasSameSizeAs(visits)
        assertThat(findReachable()).isEmpty()
        visits.forEach { it.close() }
    }
}
