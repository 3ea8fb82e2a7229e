package io.redislock.reactor.observing

import io.micrometer.context.ContextRegistry
import io.micrometer.observation.Observation
import io.micrometer.observation.ObservationRegistry
import io.micrometer.observation.contextpropagation.ObservationThreadLocalAccessor
import io.redislock.LockLostException
import io.redislock.internal.lease.LeaseClock
import io.redislock.reactor.HoldingDispatcher
import io.redislock.reactor.OwnFailure
import io.redislock.reactor.StoreLocks
import io.redislock.reactor.acquireAndAwait
import io.redislock.reactor.coroutineTest
import io.redislock.reactor.extendAndAwait
import io.redislock.reactor.failureOf
import io.redislock.reactor.micrometer.ObservedLocks
import io.redislock.reactor.observing.TracedLocks.TRACE
import io.redislock.reactor.queryAndAwait
import io.redislock.reactor.releaseAndAwait
import io.redislock.reactor.support.FaultyLockStore.Fault
import io.redislock.reactor.support.LocksFixture
import io.redislock.reactor.takeAndAwait
import io.redislock.reactor.withLockAndAwait
import io.redislock.testsupport.Await
import java.time.Duration
import java.util.concurrent.CopyOnWriteArrayList
import kotlinx.coroutines.CoroutineName
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.asContextElement
import kotlinx.coroutines.async
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.cancelAndJoin
import kotlinx.coroutines.currentCoroutineContext
import kotlinx.coroutines.delay
import kotlinx.coroutines.launch
import kotlinx.coroutines.reactor.ReactorContext
import kotlinx.coroutines.reactor.awaitSingleOrNull
import kotlinx.coroutines.reactor.mono
import kotlinx.coroutines.withContext
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.RegisterExtension
import reactor.core.publisher.Hooks
import reactor.core.scheduler.Schedulers
import reactor.util.context.Context

/** The caller's coroutine context is there in the block, and its Reactor context reaches whatever is done for it. */
internal class CoroutineContextTest {

    private val key = FIXTURE.freshKey()
    private val traced = TracedLocks()
    private val seen = traced.seen
    private val patient = StoreLocks.on(SeeingStore(traced.store, seen), LeaseClock.system(), LocksFixture.PATIENT)

    @Test
    fun blockRunsOnTheCallersDispatcherAndWithItsElements() = coroutineTest {
        val test = Thread.currentThread() // on which this test's coroutines are dispatched
        val local = ThreadLocal<String>()
        val places = CopyOnWriteArrayList<String>()
        suspend fun note() {
            val thread = if (Thread.currentThread() == test) "callers-thread" else Thread.currentThread().name
            places.add("$thread ${currentCoroutineContext()[CoroutineName]?.name} ${local.get()}")
        }

        withContext(CoroutineName("callers-name") + local.asContextElement("callers-value")) {
            FIXTURE.locks().withLockAndAwait(key) {
                note()
                delay(1)
                note()
                launch { note() }
            }
            note()
        }

        assertThat(places).hasSize(4).containsOnly("callers-thread callers-name callers-value")
    }

    /** As handlers of WebFlux are run. */
    @Test
    fun blockOfAnUnconfinedCallerBeginsWhereTheSignalComes() = coroutineTest {
        traced.store.faults(Fault.LATE)

        val thread = async(Dispatchers.Unconfined) {
            patient.withLockAndAwait("key") { Thread.currentThread().name }
        }
        Schedulers.parallel().schedule(traced.store::runLate)

        assertThat(thread.await()).startsWith("parallel-")
    }

    @Test
    fun reactorContextOfTheCallerReachesTheCommandsAndTheBlock() = coroutineTest {
        withContext(ReactorContext(Context.of(SeenTrace.KEY, TRACE))) {
            traced.locks.withLockAndAwait("key") { lock ->
                noteInBlock()
                lock.extendAndAwait(TracedLocks.MINUTE)
            }
            traced.locks.takeAndAwait("other", "ours", TracedLocks.MINUTE)
            traced.locks.extendAndAwait("other", "ours", TracedLocks.MINUTE)
            traced.locks.queryAndAwait("other")
            traced.locks.releaseAndAwait("other", "ours")
        }

        for (place in listOf("acquire", "block", "prolong", "take", "extend", "query")) {
            assertThat(seen.of(place)).`as`(place).containsExactly(TRACE)
        }
        assertThat(seen.of("release")).containsExactly(TRACE, TRACE)
    }

    @Test
    fun contextOfTheSubscriberReachesTheBlockAndTheCommandsInAMono() {
        val call = mono { traced.locks.withLockAndAwait("key") { noteInBlock() } }

        call.contextWrite { it.put(SeenTrace.KEY, TRACE) }.block(Await.PATIENCE)

        assertThat(seen.of("acquire")).containsExactly(TRACE)
        assertThat(seen.of("block")).containsExactly(TRACE)
        assertThat(seen.of("release")).containsExactly(TRACE)
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    fun reactorContextReachesTheReleaseWhateverEndsTheBlock() = coroutineTest {
        withContext(ReactorContext(Context.of(SeenTrace.KEY, TRACE))) {
            failureOf<OwnFailure> { traced.locks.withLockAndAwait("key") { throw OwnFailure(1) } }
            failureOf<LockLostException> {
                traced.locks.withLockAndAwait("key", TracedLocks.OPTIONS.expiry(Duration.ofSeconds(2)).noRenewal()) {
                    awaitCancellation()
                }
            }
            val job = launch {
                traced.locks.withLockAndAwait("key") {
                    noteInBlock()
                    awaitCancellation()
                }
            }
            while (seen.of("block").isEmpty()) {
                delay(1)
            }
            job.cancelAndJoin()
        }

        assertThat(seen.of("release")).containsExactly(TRACE, TRACE, TRACE)
    }

    @Test
    fun reactorContextReachesTheReleaseOfALockThatNobodyTakes() {
        val dispatcher = HoldingDispatcher()
        val context = dispatcher + ReactorContext(Context.of(SeenTrace.KEY, TRACE))
        for (call in listOf<suspend () -> Any?>(
            { patient.acquireAndAwait("key") },
            { patient.takeAndAwait("key", "ours", TracedLocks.MINUTE) },
        )) {
            seen.clear()
            traced.store.faults(Fault.LATE) // so the coroutine suspends before the reply
            val job = CoroutineScope(context).launch { call() }
            dispatcher.runOne()
            traced.store.runLate()
            dispatcher.awaitOneHeld()

            job.cancel(null)
            dispatcher.runUntilEnded(job)

            traced.awaitReleased()
            assertThat(seen.of("release")).containsExactly(TRACE)
        }
    }

    @Test
    fun blockIsShownBelowTheLeaseOfObservedLocks() = coroutineTest {
        val registry = ObservationRegistry.create()
        registry.observationConfig().observationHandler { true }
        val locks = ObservedLocks(FIXTURE.locks(), registry)

        val observation = locks.withLockAndAwait(key) {
            currentCoroutineContext()[ReactorContext]?.context?.get<Observation>(ObservationThreadLocalAccessor.KEY)
        }

        assertThat(observation?.context?.name).isEqualTo("redislock.lease")
    }

    /** Threads have it where Reactor's automatic propagation is on, as tracing switches it on. */
    @Test
    fun traceIsInTheThreadOfTheCommandsWithAutomaticPropagation() = coroutineTest {
        ContextRegistry.getInstance().registerThreadLocalAccessor(SeenTrace.KEY, SeenTrace.IN_THREAD)
        Hooks.enableAutomaticContextPropagation()
        try {
            traced.store.latency(Duration.ofMillis(20))

            withContext(ReactorContext(Context.of(SeenTrace.KEY, TRACE))) {
                traced.locks.withLockAndAwait("key") { lock -> lock.extendAndAwait(TracedLocks.MINUTE) }
            }

            assertThat(seen.of("acquire in thread")).containsExactly(TRACE)
            assertThat(seen.of("prolong in thread")).containsExactly(TRACE)
            assertThat(seen.of("release in thread")).containsExactly(TRACE)
        } finally {
            Hooks.disableAutomaticContextPropagation()
            ContextRegistry.getInstance().removeThreadLocalAccessor(SeenTrace.KEY)
            SeenTrace.IN_THREAD.remove()
        }
    }

    /** Awaiting hands on what the coroutine has. */
    private suspend fun noteInBlock() {
        seen.at("block").awaitSingleOrNull()
    }

    companion object {

        @JvmField
        @RegisterExtension
        val FIXTURE: LocksFixture = LocksFixture.onTheSharedServer()
    }
}
