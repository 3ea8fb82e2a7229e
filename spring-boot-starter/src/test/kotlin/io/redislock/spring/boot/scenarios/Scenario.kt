package io.redislock.spring.boot.scenarios

import kotlin.random.Random

internal enum class Site(val isRequest: Boolean) { GET(true), POST(true), LEADER(false), SCHEDULED(false) }

/** A streamed response has begun before its work does. Any other follows the work. */
internal enum class Response { SINGLE, EMPTY, STREAMED, ERROR }

/** A job has the context of its site. Only a request has a response, so the other sites start a plain [JOB]. */
internal enum class Start { DIRECT, JOB, JOB_THAT_OUTLASTS_RESPONSE, JOB_AFTER_RESPONSE }

internal enum class Work(val isSingleResult: Boolean, val isHandle: Boolean = false) {
    MONO(true),
    SUSPENDING(true),
    BLOCKING(true),
    FLUX(false),
    RELEASED_HANDLE(false, isHandle = true),
    FORGOTTEN_HANDLE(false, isHandle = true),
}

internal enum class Items(val count: Int, val atOnce: Int) { ONE(1, 1), CONCAT_MAP(2, 1), FLAT_MAP(3, 2) }

/** The lock around all items. */
internal enum class Outer { NONE, SINGLE_RESULT, STREAM }

internal enum class Transaction { NONE, INSIDE_LOCK, AROUND_LOCK }

/** A timeout stands around each item's call. A [LOSS] is that of the first item's lock. */
internal enum class Event { NONE, TIMEOUT, TIMEOUT_AND_RETRY, DISCONNECT, LEADER_STOP, LOSS, OUTER_LOSS }

/** What the first items are doing at the event. While they are [ENDING], either outcome is right. */
internal enum class Moment { WAITING, WORKING, ENDING, ENDED }

/** A program and an event. The annotation is `@Locked`, and the alternative `withLock` or one of its variants. */
internal data class Scenario(
    val seed: Long,
    val site: Site,
    val response: Response?,
    val keepAlive: Boolean,
    val start: Start,
    val work: Work,
    val annotated: Boolean,
    val items: Items,
    val outer: Outer,
    val transaction: Transaction,
    val event: Event,
    val moment: Moment,
) {
    val isJob get() = start != Start.DIRECT

    /** Whether the library has nothing to warn of. */
    val isQuiet get() = event == Event.NONE && work != Work.FORGOTTEN_HANDLE

    private val isPossible
        get() = when (event) {
            Event.DISCONNECT -> site.isRequest
            Event.LEADER_STOP -> site == Site.LEADER
            Event.LOSS -> moment != Moment.WAITING
            Event.OUTER_LOSS -> outer != Outer.NONE
            Event.TIMEOUT_AND_RETRY -> work != Work.FORGOTTEN_HANDLE
            Event.NONE, Event.TIMEOUT -> true
        }

    companion object {
        fun generate(seed: Long): Scenario {
            val random = Random(seed)
            val event = Event.entries.random(random)
            return generateSequence { draw(seed, event, random) }.first { it.isPossible }
        }

        private fun draw(seed: Long, event: Event, random: Random): Scenario {
            val site = Site.entries.random(random)
            val jobs = if (site.isRequest) Start.entries - Start.DIRECT else listOf(Start.JOB)
            val work = Work.entries.random(random)
            val transactions = when {
                work.isHandle -> listOf(Transaction.NONE)
                work == Work.BLOCKING -> Transaction.entries - Transaction.AROUND_LOCK
                else -> Transaction.entries
            }
            return Scenario(
                seed = seed,
                site = site,
                response = Response.entries.random(random).takeIf { site.isRequest },
                keepAlive = site.isRequest && random.nextBoolean(),
                start = if (random.nextInt(5) < 3) Start.DIRECT else jobs.random(random),
                work = work,
                annotated = !work.isHandle && random.nextBoolean(),
                items = Items.entries.random(random),
                outer = (Outer.entries + Outer.NONE).random(random),
                transaction = transactions.random(random),
                event = event,
                moment = (Moment.entries + Moment.WORKING + Moment.WORKING).random(random),
            )
        }
    }
}
