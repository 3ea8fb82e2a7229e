package io.redislock.spring.boot.recipes

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.Contexts
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.testsupport.Await
import io.redislock.testsupport.RedisServer
import java.util.UUID
import java.util.concurrent.CompletableFuture
import java.util.concurrent.atomic.AtomicInteger
import java.util.function.Supplier
import kotlinx.coroutines.CompletableDeferred
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterEach
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import org.springframework.context.ConfigurableApplicationContext
import org.springframework.context.Lifecycle
import org.springframework.context.support.GenericApplicationContext
import reactor.core.publisher.Mono

/** Stops a context that runs a leader whose batches have `finishOnCancel`, on a real Redis. */
@ExtendWith(OutputCaptureExtension::class)
@Tag("slow")
@Tag("versions")
internal class OutboxRelayShutdownTest {
    private val prefix = UUID.randomUUID()

    @AfterEach
    fun noBatchHasFailed(log: CapturedOutput) {
        assertThat(FlushedLog.read(log)).doesNotContain("has failed", "has completed")
    }

    @Test
    fun runningBatchFinishesBeforeTheSuccessorLeads() = withLeaderAndSuccessor { leader, successor ->
        val closed = leader.beginClosing()
        assertThat(successor.locks.query("outbox").block(Await.PATIENCE)).isNotNull()
        assertThat(successor.started).hasValue(0)

        leader.batchesMayFinish.complete(Unit)

        assertThat(closed).succeedsWithin(Await.PATIENCE)
        assertThat(leader.finished).hasValue(1)
        successor.awaitBatch(1)
    }

    @Test
    fun successorLeadsWhileUnrelatedWorkDrains() = withLeaderAndSuccessor { leader, successor ->
        val payment = leader.beginPayment()
        val closed = leader.beginClosing()

        leader.batchesMayFinish.complete(Unit)

        successor.awaitBatch(1)
        assertThat(leader.finished).hasValue(1)
        assertThat(closed).isNotDone()
        leader.receipt.complete("paid")
        assertThat(payment).succeedsWithin(Await.PATIENCE).isEqualTo("paid")
        assertThat(closed).succeedsWithin(Await.PATIENCE)
    }

    @Test
    fun batchIsCancelledWithoutADrainTimeout() = withInstance(drainTimeout = "0s") { leader ->
        leader.awaitBatch(1)

        assertThat(leader.beginClosing()).succeedsWithin(Await.PATIENCE)

        Await.until("the batch has ended") { leader.ended.get() == 1 }
        assertThat(leader.finished).hasValue(0)
    }

    @Test
    fun closingAChildContextDoesNotEndTheCandidacy() = withInstance { leader ->
        leader.awaitBatch(1)

        GenericApplicationContext(leader.context).use { it.refresh() }

        leader.batchesMayFinish.complete(Unit)
        leader.awaitBatch(2)
    }

    @Test
    fun restartedContextLeadsAgain() = withInstance { leader ->
        leader.batchesMayFinish.complete(Unit)
        leader.awaitBatch(1)
        leader.context.stop()
        val batchesBefore = leader.started.get()

        leader.context.start()

        leader.awaitBatch(batchesBefore + 1)
    }

    private fun withLeaderAndSuccessor(test: (Instance, Instance) -> Unit) = withInstance { leader ->
        leader.awaitBatch(1)
        withInstance { successor ->
            Await.until("the successor waits") { successor.locks.inUse().waiting().isNotEmpty() }
            test(leader, successor)
        }
    }

    private fun withInstance(drainTimeout: String = "1m", test: (Instance) -> Unit) {
        val instance = Instance()
        Contexts.on(RedisServer.shared())
            .withPropertyValues("redislock.key-prefix=$prefix", "redislock.drain-timeout=$drainTimeout")
            .withBean(Outbox::class.java, Supplier { instance })
            .withBean(OutboxRelay::class.java)
            .run { context ->
                instance.context = context.sourceApplicationContext
                try {
                    test(instance)
                } finally {
                    instance.batchesMayFinish.complete(Unit)
                    instance.receipt.complete("paid")
                }
            }
    }

    /** An application whose batches and payment run until the test lets them finish. */
    private class Instance : Outbox {
        val started = AtomicInteger()
        val finished = AtomicInteger()
        val ended = AtomicInteger()
        val batchesMayFinish = CompletableDeferred<Unit>()
        val receipt = CompletableFuture<String>()
        lateinit var context: ConfigurableApplicationContext
        val locks: ReactiveRedisLocks by lazy { context.getBean(ReactiveRedisLocks::class.java) }

        override suspend fun sendBatch() {
            started.incrementAndGet()
            try {
                batchesMayFinish.await()
                finished.incrementAndGet()
            } finally {
                ended.incrementAndGet()
            }
        }

        fun awaitBatch(number: Int) = Await.until("batch $number begins") { started.get() >= number }

        fun beginPayment(): CompletableFuture<*> {
            val payment = locks.withLock("order:7") { Mono.fromFuture(receipt) }.toFuture()
            Await.until("the payment runs") { receipt.numberOfDependents > 0 }
            return payment
        }

        /** Returns once the locks have begun to close. */
        fun beginClosing(): CompletableFuture<*> {
            val lifecycle = locks as Lifecycle
            val closed = CompletableFuture.runAsync(context::close) { Thread(it).start() }
            Await.until("the locks close") { !lifecycle.isRunning }
            return closed
        }
    }
}
