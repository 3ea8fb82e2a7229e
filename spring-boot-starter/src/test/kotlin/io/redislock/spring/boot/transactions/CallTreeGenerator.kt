package io.redislock.spring.boot.transactions

import kotlin.random.Random

/** Draws a tree of up to three levels of calls. */
internal class CallTreeGenerator private constructor(private val seed: Long) {
    private val random = Random(seed)
    private var rows = 0
    private var keys = 0

    private fun tree(): CallTree {
        val root = call(levels = 3, heldKeys = emptyList(), isRoot = true)
        val mishaps = listOfNotNull(Mishap.NONE, Mishap.NONE, Mishap.CANCEL, root.lock?.let { Mishap.LOST_LOCK })
        return CallTree(seed, root, mishaps.random(random))
    }

    private fun call(levels: Int, heldKeys: List<String>, isRoot: Boolean = false): Call {
        val lock = if (chance(if (isRoot) 60 else 70)) lock(heldKeys) else null
        val transaction = when {
            lock == null -> Demarcation.entries.random(random)
            lock.annotated && chance(if (isRoot) 80 else 30) ->
                if (chance(70)) Demarcation.REQUIRED else Demarcation.REQUIRES_NEW
            else -> null
        }
        val body = sequence(levels - 1, heldKeys + listOfNotNull(lock?.key), mayBranch = true)
        return Call(Shape.entries.random(random), lock, transaction, body)
    }

    private fun lock(heldKeys: List<String>): Lock {
        val reentrant = heldKeys.isNotEmpty() && chance(50)
        val key = if (reentrant) heldKeys.random(random) else "k${keys++}"
        return Lock(key, reentrant, annotated = chance(70), finishOnCancel = chance(50))
    }

    /** A fault shows as half of a pair of writes, so most steps stand between two. */
    private fun sequence(levels: Int, heldKeys: List<String>, mayBranch: Boolean): Step = InSequence(
        buildList {
            if (chance(70)) add(Write(rows++))
            repeat(if (chance(75)) 1 else 2) {
                add(step(levels, heldKeys, mayBranch))
                if (chance(80)) add(Write(rows++))
            }
        },
    )

    private fun step(levels: Int, heldKeys: List<String>, mayBranch: Boolean): Step {
        fun branch() = if (levels > 0 && chance(70)) call(levels, heldKeys) else sequence(levels, heldKeys, false)
        fun fallback() = if (chance(70)) Write(rows++) else branch()
        val draw = random.nextInt(100)
        return when {
            levels > 0 && mayBranch && draw < 25 ->
                InParallel(listOf(branch(), if (chance(50)) branch() else InSequence(listOf(delay(), Fail()))))
            levels > 0 && mayBranch && draw < 55 -> Timeout(branch(), if (chance(30)) null else fallback())
            levels > 0 && draw < 80 -> call(levels, heldKeys)
            chance(65) -> Hold()
            chance(60) -> delay()
            else -> Fail()
        }
    }

    private fun delay() = Delay(random.nextLong(40))

    private fun chance(percent: Int) = random.nextInt(100) < percent

    companion object {
        fun generate(seed: Long): CallTree {
            val generator = CallTreeGenerator(seed)
            return generateSequence(generator::tree).first { CallTreeLimit.findIn(it) == null }
        }
    }
}
