package io.redislock.reactor.holding

import io.redislock.LockLostException
import io.redislock.reactor.coroutineTest
import io.redislock.reactor.failureOf
import io.redislock.reactor.withLockAndAwait
import io.redislock.test.InMemoryLocks
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.Job
import kotlinx.coroutines.async
import kotlinx.coroutines.job
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.RepeatedTest

/** The test and the block share one thread, as under `runTest`. */
internal class InMemoryLossTest {

    @RepeatedTest(20)
    fun blockTakesNoStepAfterLose() =
        coroutineTest {
            val locks = InMemoryLocks()
            val begun = CompletableDeferred<Job>()
            val nextStep = CompletableDeferred<Unit>()
            var written = false
            val call =
                async {
                    failureOf<LockLostException> {
                        locks.withLockAndAwait("key") {
                            begun.complete(coroutineContext.job)
                            nextStep.await()
                            written = true
                        }
                    }
                }
            val block = begun.await()

            locks.lose("key")

            assertThat(block.isCancelled).isTrue()
            nextStep.complete(Unit)
            call.await()
            assertThat(written).isFalse()
        }
}
