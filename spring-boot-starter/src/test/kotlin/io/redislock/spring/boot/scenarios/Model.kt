package io.redislock.spring.boot.scenarios

internal enum class Fate { FINISHES, CANCELLED }

/** The cases in which the manual departs from the guide's table. */
internal enum class ModelException(val fate: Fate, val appliesTo: Scenario.() -> Boolean) {
    /** `cancellation.md`: a disconnect cancels a GET whose response has begun. */
    GET_WHOSE_RESPONSE_HAS_BEGUN(
        Fate.CANCELLED,
        { event == Event.DISCONNECT && !isJob && site == Site.GET && response == Response.STREAMED },
    ),

    /** `cancellation.md`: only work that has begun gets time to finish. */
    CALL_THAT_IS_STILL_WAITING(
        Fate.CANCELLED,
        { isAbandoned() && outer != Outer.SINGLE_RESULT && moment == Moment.WAITING },
    ),

    /** `losing-a-lock.md`: the code that has a bare handle must watch for a loss itself. */
    BARE_HANDLE_THAT_IS_LOST(Fate.FINISHES, { event == Event.LOSS && work.isHandle }),

    /** `limits.md`: the cancel follows the end of the item's locked work, and so can overtake its commit. */
    TRANSACTION_AROUND_AN_ITEM_BEFORE_THE_RESPONSE(
        Fate.FINISHES,
        {
            event == Event.DISCONNECT && !isJob && response != Response.STREAMED && outer == Outer.STREAM &&
                work.isSingleResult && transaction == Transaction.AROUND_LOCK && moment == Moment.WORKING
        },
    ),
}

/** What the guide's table says of the items that the event meets. */
internal fun Scenario.predictFate(): Fate = when {
    moment == Moment.ENDED -> Fate.FINISHES
    else -> ModelException.entries.firstOrNull { it.appliesTo(this) }?.fate ?: when (event) {
        Event.NONE -> Fate.FINISHES
        Event.TIMEOUT, Event.TIMEOUT_AND_RETRY, Event.LOSS, Event.OUTER_LOSS -> Fate.CANCELLED
        Event.DISCONNECT, Event.LEADER_STOP ->
            if (isJob || outer == Outer.SINGLE_RESULT || work.isSingleResult) Fate.FINISHES else Fate.CANCELLED
    }
}

/** Whether the items behind those run. It is open for a request that goes on without its client, for a while. */
internal fun Scenario.predictLaterItems(): Boolean? = when {
    event == Event.TIMEOUT_AND_RETRY -> true
    predictFate() == Fate.CANCELLED -> false
    !isAbandoned() || outer == Outer.SINGLE_RESULT || moment == Moment.ENDED -> true
    site == Site.LEADER || response == Response.STREAMED -> false
    else -> null
}

internal fun Scenario.mustCommitFinishedWork() =
    transaction != Transaction.NONE && !ModelException.TRANSACTION_AROUND_AN_ITEM_BEFORE_THE_RESPONSE.appliesTo(this)

/** Nothing cancels a job when its site goes away. */
private fun Scenario.isAbandoned() = !isJob && (event == Event.DISCONNECT || event == Event.LEADER_STOP)
