package io.redislock.spring.boot.owners

import io.redislock.LocalHold
import io.redislock.LockLostException
import io.redislock.LockNotAcquiredException
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.RedisLock
import io.redislock.reactor.withLocksAndAwait
import java.time.Duration
import java.util.UUID
import java.util.concurrent.CompletableFuture
import java.util.concurrent.TimeUnit
import java.util.concurrent.TimeoutException
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.mono
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.core.publisher.Sinks
import reactor.test.scheduler.VirtualTimeScheduler

/** One run of a program's calls, on virtual time and on the test's thread. Times count from its start. */
internal class OwnerProgramRun(
    private val program: OwnerProgram,
    private val locks: ReactiveRedisLocks,
    private val time: VirtualTimeScheduler,
) {
    enum class Outcome { DONE, BUSY, CANCELLED, LOST, REFUSED }

    data class Result(val call: LockCall, val outcome: Outcome, val asked: Long, val granted: Long?, val ended: Long)

    private val origin = time.now(TimeUnit.MILLISECONDS)
    private val gate = Sinks.empty<Void>()
    private val callsEnded = CompletableFuture<Unit>()
    private val now get() = time.now(TimeUnit.MILLISECONDS) - origin
    val id = UUID.randomUUID().toString()
    val begun = CompletableFuture<Unit>()
    val results = mutableListOf<Result>()
    val faults = mutableListOf<String>()

    /** Every moment at which a timer may decide something. */
    val deadlines = program.rivals.values.toMutableList()
    var heldAtEnd = emptyList<Int>()
    var end = 0L

    /** What runs inside the owner. */
    val body: Mono<Void> = gate.asMono().doOnSubscribe { begun.complete(Unit) }
        .thenMany(Flux.merge(program.branches.map { calls -> Flux.concat(calls.map(::run)) }))
        .then(Mono.fromRunnable<Void> { heldAtEnd = KEYS.filter { key(it) in locks.holds().map(LocalHold::key) } })
        .doFinally {
            end = now
            callsEnded.complete(Unit)
        }

    fun runCalls() {
        program.rivals.forEach { (key, millis) -> locks.take(key(key), "rival", Duration.ofMillis(millis)).subscribe() }
        // Otherwise the calls would begin on the database's thread, while this one advances the time.
        while (gate.currentSubscriberCount() == 0) Thread.yield()
        gate.tryEmitEmpty()
        while (!callsEnded.isDone) time.advanceTimeBy(STEP)
    }

    /** Call this once the owner has ended. Each key's time is rounded up by a step at most. */
    fun awaitFreeKeys(): List<Long> {
        val free = arrayOfNulls<Long>(OwnerProgram.KEYS)
        while (null in free) {
            check(now < end + Duration.ofMinutes(5).toMillis()) { "A key is left: ${free.toList()}" }
            KEYS.filter { free[it] == null && isFree(it) }.forEach { free[it] = now }
            time.advanceTimeBy(STEP)
        }
        return free.filterNotNull()
    }

    /** Whether one call has freed the first keys of two waiting calls together, so that they race for a further key. */
    fun hasRaceForSharedKey(): Boolean = results.any { holder ->
        val options = holder.call.options
        val granted = holder.granted ?: return@any false
        val freed = maxOf(holder.ended + options.holdAfter().toMillis(), granted + options.holdAtLeast().toMillis())
        val waiting = results.filter { it !== holder && freed in it.asked..(it.granted ?: it.ended) }
            .map { it.call.keys }.filter { it[0] in holder.call.keys }
        waiting.any { one -> waiting.any { other -> one[0] != other[0] && one.drop(1).any(other.drop(1)::contains) } }
    }

    private fun isFree(key: Int): Boolean =
        locks.acquire(key(key), locks.defaults().noWait()).flatMap { it.release() }.toFuture().getNow(null) == true

    private fun key(index: Int) = listOf(id, "$id:other", "$id:p", "$id:q")[index]

    private fun run(call: LockCall): Mono<Result> = after(call.pause).then(
        Mono.defer {
            val asked = now
            var granted: Long? = null
            call.options.waitAtMost().filter { !it.isZero }.ifPresent { deadlines += now + it.toMillis() }
            val work = { all: Map<String, RedisLock> ->
                granted = now
                checkTerms(call, all.values.first())
                after(call.work).thenReturn(Outcome.DONE)
            }
            val keys = call.keys.map(::key)
            val locked = when {
                call.coroutine -> mono(Dispatchers.Unconfined) {
                    locks.withLocksAndAwait(keys, call.options) { work(it).awaitSingle() }
                }
                keys.size == 1 -> locks.withLock(keys[0], call.options) { work(mapOf(keys[0] to it)) }
                else -> locks.withLocks(keys, call.options, work)
            }
            (if (call.timeout == null) locked else locked.timeout(after(call.timeout)))
                .onErrorResume { Mono.just(outcomeOf(it)) }
                .map { Result(call, it, asked, granted, now) }
                .doOnNext {
                    results += it
                    if (granted != null && !call.options.holdAfter().isZero) {
                        deadlines += now + call.options.holdAfter().toMillis()
                    }
                }
        },
    )

    private fun checkTerms(call: LockCall, lock: RedisLock) {
        val options = call.options.aroundWork()
        val limit = options.maxHold().orElse(options.expiry())
        deadlines += listOf(limit, options.holdAtLeast()).filter { !it.isZero }.map { now + it.toMillis() }
        if (lock.remaining() > limit || lock.remaining() < minOf(limit, options.expiry()).dividedBy(2)) {
            faults += "call ${call.id} begins with ${lock.remaining()} left"
        }
        if (lock.fencingToken().isPresent != options.isFenced) faults += "call ${call.id} has the wrong kind of token"
    }

    private fun outcomeOf(failure: Throwable) = when {
        failure is LockNotAcquiredException -> Outcome.BUSY
        failure is TimeoutException -> Outcome.CANCELLED
        failure is LockLostException -> Outcome.LOST
        "cannot be acquired" in failure.message.orEmpty() -> Outcome.REFUSED
        else -> throw failure
    }

    private fun after(millis: Long) = Mono.defer {
        deadlines += now + millis
        Mono.delay(Duration.ofMillis(millis))
    }

    companion object {
        val STEP: Duration = Duration.ofSeconds(2)
        private val KEYS = 0 until OwnerProgram.KEYS
    }
}
