package io.redislock.spring.boot.transactions

/** The arrangements that cannot keep the rules, and are therefore not generated. */
internal enum class CallTreeLimit {
    /**
     * Plain Spring suspends a transaction for all of its branches, and resumes it too late after a cancel. This applies
     * to a `REQUIRES_NEW` call outside any lock that runs beside other work of its caller, or is cancelled.
     */
    UNLOCKED_REQUIRES_NEW,

    /**
     * As in plain Spring, the consumer of a stream runs in the stream's own transaction, and so does all that runs
     * beside that consumer: a parallel branch, or a caller and the finishing work that it has timed out.
     */
    STREAM_BESIDE_OTHER_WORK,

    /** With an application's own locks bean, only a transaction under a lock waits for finishing work. */
    OWN_LOCKS_BEAN,

    /**
     * `asFlow()` passes a cancel on only after a dispatch, so the commit after a fallback can overtake it. In plain
     * Spring too, the publisher then writes after the commit. Spring's own transactional `Flow` contains an `asFlow()`.
     */
    CANCEL_IN_TRANSIT,
    ;

    companion object {
        fun findIn(tree: CallTree): CallTreeLimit? = findIn(tree, listOf(tree.root))

        private fun findIn(tree: CallTree, path: List<Step>): CallTreeLimit? =
            (if (path.last() is Call) findAtCall(tree, path) else null)
                ?: path.last().children.firstNotNullOfOrNull { findIn(tree, path + it) }

        private fun findAtCall(tree: CallTree, path: List<Step>): CallTreeLimit? {
            val call = path.last() as Call
            val owner = findTransactionOwner(path.dropLast(1)) ?: return null
            val inTransaction = path.dropWhile { it !== owner }
            val underLock = path.any { it is Call && it.lock != null }
            val isOwnerUnderLock = (path - inTransaction.drop(1).toSet()).any { it is Call && it.lock != null }
            return when {
                call.transaction == Demarcation.REQUIRES_NEW && !underLock &&
                    (tree.mishap != Mishap.NONE || path.any { it is InParallel || it is Timeout }) ->
                    UNLOCKED_REQUIRES_NEW
                call.transaction == Demarcation.REQUIRES_NEW && call.shape.isStream &&
                    (inTransaction.any { it is InParallel } || abandonsFinishingWork(tree.setup, owner, call)) ->
                    STREAM_BESIDE_OTHER_WORK
                !tree.setup.finishes(call.lock, call.shape) -> null
                tree.setup == Setup.OWN_LOCKS_BEAN && !isOwnerUnderLock -> OWN_LOCKS_BEAN
                mayCommitOvertakeCancel(tree.setup, inTransaction) -> CANCEL_IN_TRANSIT
                else -> null
            }
        }

        private fun abandonsFinishingWork(setup: Setup, step: Step, except: Call, timed: Boolean = false): Boolean =
            step !== except && (
                (timed && step is Call && setup.finishes(step.lock, step.shape)) || step.children.any {
                    val survived = step is Timeout && step.fallback != null && it === step.body
                    abandonsFinishingWork(setup, it, except, timed || survived)
                }
                )

        private fun mayCommitOvertakeCancel(setup: Setup, path: List<Step>) = path.indices.any { index ->
            val timeout = path[index] as? Timeout
            val calls = path.drop(index).filterIsInstance<Call>()
            timeout?.fallback != null && path[index + 1] === timeout.body &&
                calls.dropLast(1).none { setup.finishes(it.lock, it.shape) } &&
                crossesUnawaitedAsFlow(path.take(index).filterIsInstance<Call>().last(), calls)
        }

        /** A coroutine's timeout waits for an `asFlow()` that this coroutine collects itself. */
        private fun crossesUnawaitedAsFlow(timeoutOwner: Call, calls: List<Call>) =
            calls.zipWithNext().any { (caller, callee) ->
                (caller.shape.isKotlin && callee.shape == Shape.FLUX) || (
                    caller.shape == Shape.FLOW && caller.transaction != null &&
                        !(caller === calls.first() && timeoutOwner.shape.isKotlin && caller.lock == null)
                    )
            }

        /** Returns the call that has begun the transaction in which the path ends. */
        private fun findTransactionOwner(path: List<Step>): Call? {
            val calls = path.filterIsInstance<Call>()
            return calls.lastOrNull { it.transaction == Demarcation.REQUIRES_NEW }
                ?: calls.firstOrNull { it.transaction != null }
        }
    }
}
