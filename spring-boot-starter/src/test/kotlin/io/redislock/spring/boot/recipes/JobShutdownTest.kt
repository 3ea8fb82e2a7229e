package io.redislock.spring.boot.recipes

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.Contexts
import io.redislock.testsupport.Await
import io.redislock.testsupport.RedisServer
import java.util.UUID
import java.util.concurrent.CompletableFuture
import kotlinx.coroutines.CompletableDeferred
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.springframework.context.Lifecycle
import org.springframework.scheduling.config.ScheduledTaskHolder

/** Stops a context while the cron job of the manual's Kotlin page runs, on a real Redis. */
internal class JobShutdownTest {
    private val begun = CompletableFuture<Unit>()
    private val mayFinish = CompletableDeferred<Unit>()
    private val finished = CompletableFuture<Unit>()

    private val jobs = Jobs {
        begun.complete(Unit)
        mayFinish.await()
        finished.complete(Unit)
    }

    @Test
    fun runningJobFinishes() {
        Contexts.withDefaultDrain(RedisServer.shared())
            .withPropertyValues("redislock.key-prefix=${UUID.randomUUID()}")
            .withBean(Jobs::class.java, { jobs })
            .run { context ->
                val locks = context.getBean(ReactiveRedisLocks::class.java) as Lifecycle
                context.getBean(ScheduledTaskHolder::class.java).scheduledTasks.single().task.runnable.run()
                assertThat(begun).succeedsWithin(Await.PATIENCE)

                val closed = CompletableFuture.runAsync(context::close) { Thread(it).start() }
                Await.until("the locks close") { !locks.isRunning }
                mayFinish.complete(Unit)

                assertThat(closed).succeedsWithin(Await.PATIENCE)
                assertThat(finished).isCompleted()
            }
    }
}
