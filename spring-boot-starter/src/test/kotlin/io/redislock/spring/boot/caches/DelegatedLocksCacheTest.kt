package io.redislock.spring.boot.caches

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.Contexts
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import io.redislock.testsupport.RedisServer
import java.util.concurrent.CompletableFuture
import java.util.function.Supplier
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.springframework.cache.CacheManager
import org.springframework.cache.concurrent.ConcurrentMapCacheManager

class DelegatedLocksCacheTest {

    /** Loading without the lock, as in an outage, would silently end the cache's protection. */
    @Test
    fun decoratorWithoutSingleFlightFailsTheCall() {
        val decorator = object : ReactiveRedisLocks by InMemoryLocks() {}
        Contexts.on(RedisServer.shared())
            .withPropertyValues("redislock.single-flight-caches=reports")
            .withBean(ReactiveRedisLocks::class.java, Supplier { decorator })
            .withBean(CacheManager::class.java, Supplier { ConcurrentMapCacheManager() })
            .run { context ->
                val reports = checkNotNull(context.getBean(CacheManager::class.java).getCache("reports"))

                assertThat(reports.retrieve(1) { CompletableFuture.completedFuture("report") })
                    .failsWithin(Await.PATIENCE)
                    .withThrowableThat()
                    .withMessageContaining("must override singleFlight")
            }
    }
}
