package io.redislock.spring.boot.transactions

import io.redislock.LockLostException
import io.redislock.reactor.RedisLock
import io.redislock.spring.boot.transactions.ObservedDatabase.End
import io.redislock.spring.boot.transactions.ObservedDatabase.ObservedConnection
import io.redislock.testsupport.Await
import java.time.Duration
import java.util.concurrent.ConcurrentHashMap
import java.util.concurrent.ConcurrentLinkedQueue
import java.util.concurrent.atomic.AtomicInteger
import reactor.core.publisher.Mono
import reactor.core.publisher.Sinks
import reactor.core.scheduler.Schedulers

/**
 * What happens in one run of a tree, and the rules that it must keep.
 *
 * Even plain Spring mishandles a cancel that races with a statement, or with the `BEGIN` of a transaction outside a
 * lock, and the manual states that limit. So each cancel is announced first, with [Place.interrupt]. The steps
 * that it will reach are *doomed* from then on, and only wait for it. The cancel is sent when their commands have been
 * answered. Finishing work is not doomed by a cancel from outside, but is by a lost lock.
 *
 * Delays only make a fault likely to show. Correct code passes unless a thread stands still for longer than the limits
 * in `FinishingWork`, which run in real time here.
 */
internal class CallTreeRun(
    val tree: CallTree,
    private val database: ObservedDatabase,
    private val isHeld: (key: String) -> Boolean,
) {
    val connections = ObservedDatabase.Borrowed()
    val keys: MutableSet<String> = ConcurrentHashMap.newKeySet()
    val root = Place(null, null)
    private val violations = ConcurrentLinkedQueue<String>()
    private val written = ConcurrentHashMap<Int, Place>()
    private val runningBodies = AtomicInteger()

    /** The owners of the transactions that contain finishing work which the loss of the root's lock has stopped. */
    private val cutShort: MutableSet<Place> = ConcurrentHashMap.newKeySet()

    /** The places that have begun a transaction, and whose body was cancelled. */
    private val cancelledOwners: MutableSet<Place> = ConcurrentHashMap.newKeySet()

    // These two, and the marks of the places, are guarded by this object's monitor.
    private val commandsInFlight = HashSet<Place>()
    private val announced = HashMap<Place, Sinks.Empty<Void>>()

    /** One run of a step. */
    inner class Place(private val parent: Place?, private val step: Step?) {
        private val held = Sinks.empty<Void>()
        private val keptKeys: MutableSet<String> = ConcurrentHashMap.newKeySet()
        private var interrupted = false
        private var finishing = false

        @Volatile
        private var lock: RedisLock? = null

        @Volatile
        private var connection: ObservedConnection? = null

        @Volatile
        private var completed = false

        private val path: List<Place> = listOf(this) + parent?.path.orEmpty()
        private val call = step as? Call
        private val beginsTransaction: Boolean = call?.transaction == Demarcation.REQUIRES_NEW ||
            (call?.transaction != null && parent?.owner == null)
        private val owner: Place? = if (beginsTransaction) this else parent?.owner
        private val isGuarded = path.any { it.call?.lock != null }
        private val isLockLost get() = tree.mishap == Mishap.LOST_LOCK && root.interrupted
        private val isDoomed get() = isLockLost || path.takeWhile { !it.finishing }.any { it.interrupted }

        val transaction get() = owner?.connection

        val isInUndoneSavepoint get() = path.any { it.call?.transaction in SAVEPOINTS && !it.completed }

        fun enter(child: Step?) = Place(this, child)

        /** Completes when a [Hold] asks for the timeout, or for the mishap, of this place. */
        fun whenHeld(): Mono<Void> = held.asMono()

        /** Announces the cancel of the steps inside, and completes when it may be sent. */
        fun interrupt(): Mono<Void> = Mono.defer {
            val ready = Sinks.empty<Void>()
            synchronized(this@CallTreeRun) {
                if (interrupted) return@defer Mono.never()
                interrupted = true
                announced[this] = ready
            }
            releaseAnnouncedCancels()
            ready.asMono()
        }

        fun unlessDoomed(action: () -> Mono<Void> = { Mono.empty() }): Mono<Void> =
            Mono.defer { synchronized(this@CallTreeRun) { if (isDoomed) Mono.never() else action() } }

        fun write(row: Int): Mono<Void> = unlessDoomed {
            commandsInFlight += this
            database.write(tree.seed, row).doOnSuccess {
                written[row] = this
                transaction?.end?.let { violations += "write $row has followed its $it" }
                if (owner == null) requireLocksHeld("write $row")
            }.doOnTerminate(::commandAnswered).doOnCancel(::commandAnswered)
        }

        fun hold(): Mono<Void> = unlessDoomed {
            val nearest = path.first { it === root || (it.step is Timeout && !it.interrupted) }
            val transactionEnd = transaction?.whenEndSent() ?: Mono.never()
            Mono.fromRunnable<Void> { nearest.held.tryEmitEmpty() }
                .then(transactionEnd.timeout(HOLD, Mono.empty()).publishOn(Schedulers.parallel()))
        }

        fun beforeCall(): Mono<Void> = unlessDoomed {
            if (beginsTransaction && !isGuarded) commandsInFlight += this
            Mono.empty()
        }

        /** Emits false if the body must end at once: it would finish despite a cancel that was announced earlier. */
        fun beginBody(): Mono<Boolean> = Mono.deferContextual { context ->
            if (call!!.lock != null) lock = RedisLock.current(context).get()
            lock?.takeUnless { beginsTransaction }?.let { owner?.keptKeys?.add(it.key()) }
            val began = if (beginsTransaction) database.currentConnection().doOnNext(::observe) else Mono.empty()
            began.then(
                Mono.fromSupplier {
                    val finishes = tree.setup.finishes(call.lock, call.shape)
                    val runs = synchronized(this@CallTreeRun) {
                        finishing = finishes && !isDoomed
                        finishing || !finishes
                    }
                    commandAnswered()
                    runs
                },
            )
        }

        fun bodyStarted() {
            runningBodies.incrementAndGet()
        }

        fun bodyCompleted() {
            completed = true
        }

        fun bodyEnded(cancelled: Boolean) {
            synchronized(this@CallTreeRun) {
                if (cancelled && finishing) {
                    if (isLockLost) parent!!.owner?.let(cutShort::add) else violations += "$call was cancelled"
                }
            }
            if (cancelled && beginsTransaction) cancelledOwners += this
            runningBodies.decrementAndGet()
        }

        private fun observe(begun: ObservedConnection) {
            connection = begun
            begun.afterCommit = { requireLocksHeld("the commit of $call") }
        }

        private fun requireLocksHeld(effect: String) = synchronized(this@CallTreeRun) {
            if (!isLockLost) {
                path.filter { it.lock?.isAcquired == false }
                    .forEach { violations += "$effect has followed the release of ${it.call}" }
                keptKeys.filterNot(isHeld).forEach { violations += "$effect has followed the release of $it" }
            }
        }

        private fun commandAnswered() {
            synchronized(this@CallTreeRun) { commandsInFlight -= this }
            releaseAnnouncedCancels()
        }

        private fun releaseAnnouncedCancels() {
            val ready = synchronized(this@CallTreeRun) {
                if (commandsInFlight.any { it.isDoomed }) return
                announced.values.toList().also { announced.clear() }
            }
            // On another thread, so that this one first passes on the answer to its command.
            ready.forEach { Schedulers.parallel().schedule(it::tryEmitEmpty) }
        }
    }

    fun onRootFailure(failure: Throwable) {
        if (failure !is PlannedFailure && !(failure is LockLostException && tree.mishap == Mishap.LOST_LOCK)) {
            violations += "the call has failed with ${failure.stackTraceToString()}"
        }
    }

    /** Waits for the end of the run, and returns the rules that it has broken. */
    fun findViolations(hasCallEnded: () -> Boolean, isLocked: (String) -> Boolean): List<String> {
        fun leftovers() = listOfNotNull(
            "the call has not ended".takeUnless { hasCallEnded() },
            "a body is still running".takeIf { runningBodies.get() > 0 },
            "a connection is left".takeIf { connections.open.isNotEmpty() },
        ).ifEmpty { keys.filter(isLocked).map { "the key $it is left" } }
        if (!Await.within(Await.PATIENCE) { leftovers().isEmpty() }) violations += leftovers()

        val rows = database.rows(tree.seed)
        written.toSortedMap().forEach { (row, place) ->
            val rolledBack = place.transaction?.end == End.ROLLBACK || place.isInUndoneSavepoint
            if (rolledBack && row in rows) violations += "write $row has survived its rollback"
            if (!rolledBack && row !in rows) violations += "write $row is lost"
        }
        if (cutShort.any { it.transaction?.end == End.COMMIT }) violations += "half the work was committed after a loss"
        if (cancelledOwners.any { it.transaction?.end == End.COMMIT }) violations += "a cancelled body has committed"
        return violations.toList()
    }

    class PlannedFailure : RuntimeException("planned", null, false, false)

    private companion object {
        val HOLD: Duration = Duration.ofMillis(100)
        val SAVEPOINTS = setOf(Demarcation.NESTED, Demarcation.NESTED_OPERATOR)
    }
}
