package io.redislock.spring.boot.recipes

import io.redislock.LockNotAcquiredException
import io.redislock.RedisLockException
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.RedisLockAutoConfiguration
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import java.util.concurrent.atomic.AtomicInteger
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.mono
import org.assertj.core.api.Assertions.assertThat
import org.assertj.core.api.Assertions.catchThrowable
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.mockito.Mockito.mock
import org.springframework.boot.autoconfigure.AutoConfigurations
import org.springframework.boot.test.context.runner.ApplicationContextRunner
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import org.springframework.cache.annotation.Cacheable
import org.springframework.cache.annotation.EnableCaching
import org.springframework.cache.concurrent.ConcurrentMapCacheManager
import org.springframework.scheduling.TaskScheduler
import org.springframework.scheduling.annotation.EnableScheduling
import org.springframework.scheduling.annotation.Scheduled
import org.springframework.scheduling.config.ScheduledTaskHolder
import reactor.core.publisher.Mono

/** Caches, jobs and fallbacks on suspending functions. */
@ExtendWith(OutputCaptureExtension::class)
@Tag("slow")
@Tag("versions")
internal class SuspendingRecipesTest {
    private val locks = InMemoryLocks()
    private val runner =
        ApplicationContextRunner()
            .withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration::class.java))
            .withPropertyValues("redislock.single-flight-caches=reports")
            .withBean(InMemoryLocks::class.java, { locks })
            .withBean(ConcurrentMapCacheManager::class.java, { ConcurrentMapCacheManager() })
            .withBean("taskScheduler", TaskScheduler::class.java, { mock(TaskScheduler::class.java) })
            .withBean(Service::class.java)

    @Test
    fun cachedFunctionRunsUnderTheLock() {
        runner.run { context ->
            val service = context.getBean(Service::class.java)
            val calls = List(5) { mono { service.report("1") }.toFuture() }
            Await.until("the build begins") { service.builds().get() == 1 }
            assertThat(locks.holds().map { it.key() }).containsExactly("cache:reports::1")

            service.result().complete("built")

            calls.forEach { assertThat(it).succeedsWithin(Await.PATIENCE).isEqualTo("built") }
            assertThat(service.builds()).hasValue(1)
        }
    }

    @Test
    fun jobReportsItsFirstMissedRunOnly(output: CapturedOutput) {
        runner.run { context ->
            locks.makeUnavailable()
            val job = context.getBean(ScheduledTaskHolder::class.java).scheduledTasks.single()

            repeat(10) { job.task.runnable.run() }

            assertThat(output.all).containsOnlyOnce("Unexpected error occurred in scheduled")
        }
    }

    @Test
    fun busyLockInsideALockedFunctionIsNeitherSkippedNorTheCallersOwn() {
        runner.run { context ->
            locks.makeBusy("inner")
            val service = context.getBean(Service::class.java)

            val failure = catchThrowable { mono { service.nested() }.block(Await.PATIENCE) }

            assertThat(failure).isInstanceOf(LockNotAcquiredException::class.java)
            assertThat(RedisLockException.busy().test(failure)).isFalse()
        }
    }

    @EnableCaching
    @EnableScheduling
    open class Service(
        private val locks: ReactiveRedisLocks,
    ) {
        private val builds = AtomicInteger()
        private val result = CompletableDeferred<String>()

        open fun builds() = builds

        open fun result() = result

        @Cacheable("reports", sync = true)
        open suspend fun report(id: String): String {
            builds.incrementAndGet()
            return result.await()
        }

        @Scheduled(fixedDelay = 1000)
        @Locked("'job'", skipIfBusy = true)
        open suspend fun job() {
            builds.incrementAndGet()
        }

        @Locked("'outer'", skipIfBusy = true)
        open suspend fun nested(): Int? {
            val inner = locks.withLock("inner", locks.defaults().noWait()) { Mono.just(1) }
            return inner.awaitSingle()
        }
    }
}
