package io.redislock.spring.boot.coroutines

import io.redislock.spring.boot.Contexts
import io.redislock.spring.boot.Locked
import io.redislock.testsupport.RedisServer
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import org.springframework.scheduling.annotation.Scheduled

/** A skipped function returns null, which some callers accept whatever the declared type. */
@ExtendWith(OutputCaptureExtension::class)
internal class SkippedResultTest {
    @Test
    fun resultThatMayBeUnusedDoesNotStopTheApplication(log: CapturedOutput) {
        Contexts.on(RedisServer.shared()).withUserConfiguration(Jobs::class.java).run { context ->
            assertThat(context.startupFailure).isNull()
            assertThat(log.all).containsOnlyOnce("Jobs.report").doesNotContain("Jobs.purge")
        }
    }

    open class Jobs {
        @Scheduled(cron = "-")
        @Locked("'purge'", skipIfBusy = true)
        open suspend fun purge(): Long = 1

        @Locked("'report'", skipIfBusy = true)
        open suspend fun report(): String = "done"
    }
}
