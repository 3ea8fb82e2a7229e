package io.redislock.spring.boot.recipes

import io.redislock.spring.boot.RedisLockAutoConfiguration
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import java.io.IOException
import java.util.concurrent.atomic.AtomicInteger
import kotlin.time.Duration.Companion.milliseconds
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.withTimeout
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.springframework.boot.Banner
import org.springframework.boot.WebApplicationType
import org.springframework.boot.builder.SpringApplicationBuilder
import org.springframework.context.ApplicationContextInitializer
import org.springframework.context.ConfigurableApplicationContext

/** Runs a leader that sends batches. The locks outlive each application, so only the context stops it. */
internal class OutboxRelayTest {
    private val locks = InMemoryLocks()
    private val batches = AtomicInteger()

    @AfterEach
    fun close() {
        locks.close().block(Await.PATIENCE)
    }

    @Test
    fun leadsFromStartupUntilShutdown() {
        start { batches.incrementAndGet() }.use {
            Await.until("a batch runs") { batches.get() >= 1 }
            assertThat(locks.query("outbox").block()).isNotNull()
        }

        Await.until("the lock is released") { locks.query("outbox").block() == null }
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    fun survivesAnErrorAndATimeout() {
        val failing = Outbox {
            when (batches.incrementAndGet()) {
                1 -> throw IOException("The broker is down")
                2 -> withTimeout(1.milliseconds) { awaitCancellation() }
            }
        }

        start(failing).use { Await.until("a third batch runs") { batches.get() >= 3 } }
    }

    @Test
    fun leadsAgainAfterALoss() {
        val endlessBatch = Outbox {
            batches.incrementAndGet()
            awaitCancellation()
        }

        start(endlessBatch).use {
            Await.until("a batch runs") { batches.get() == 1 }

            locks.lose("outbox")

            Await.until("the next term begins") { batches.get() == 2 }
        }
    }

    @Test
    fun flagFollowsTheTerm() {
        start { awaitCancellation() }.use { context ->
            val relay = context.getBean(OutboxRelay::class.java)
            Await.until("the flag is set", relay::isLeading)

            locks.makeBusy("outbox")
            Await.until("the flag is cleared") { !relay.isLeading() }

            locks.makeFree("outbox")
            Await.until("the flag is set again", relay::isLeading)
        }
    }

    private fun start(outbox: Outbox): ConfigurableApplicationContext =
        SpringApplicationBuilder(OutboxRelay::class.java, RedisLockAutoConfiguration::class.java)
            .web(WebApplicationType.NONE)
            .bannerMode(Banner.Mode.OFF)
            .initializers(
                ApplicationContextInitializer<ConfigurableApplicationContext> {
                    it.beanFactory.registerSingleton("locks", locks)
                    it.beanFactory.registerSingleton("outbox", outbox)
                },
            )
            .run()
}
