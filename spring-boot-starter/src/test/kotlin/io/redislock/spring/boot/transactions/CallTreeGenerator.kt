package io.redislock.spring.boot.transactions

import kotlin.random.Random

/** Draws a tree of up to three levels of calls, or one of savepoints. */
internal class CallTreeGenerator private constructor(private val seed: Long) {
    private val random = Random(seed)
    private var rows = 0
    private var keys = 0

    private fun tree(): CallTree {
        val root = if (seed % 5 == 4L) withSavepoints() else call(levels = 3, heldKeys = emptyList(), isRoot = true)
        val mishaps = listOfNotNull(Mishap.NONE, Mishap.NONE, Mishap.CANCEL, root.lock?.let { Mishap.LOST_LOCK })
        return CallTree(seed, root, mishaps.random(random))
    }

    private fun call(levels: Int, heldKeys: List<String>, isRoot: Boolean = false): Call {
        val lock = if (chance(if (isRoot) 60 else 70)) lock(heldKeys) else null
        val transaction = when {
            lock == null -> listOf(Demarcation.REQUIRED, Demarcation.REQUIRES_NEW, Demarcation.OPERATOR).random(random)
            lock.annotated && chance(if (isRoot) 80 else 30) ->
                if (chance(70)) Demarcation.REQUIRED else Demarcation.REQUIRES_NEW
            else -> null
        }
        val body = sequence(levels - 1, heldKeys + listOfNotNull(lock?.key), mayBranch = true)
        return Call(Shape.entries.random(random), lock, transaction, body)
    }

    /**
     * Savepoints have trees of their own, because plain Spring mishandles them beside parallel branches, behind
     * `asFlow()`, and after another savepoint's timeout.
     */
    private fun withSavepoints(): Call {
        val shape = Shape.entries.random(random)
        val first = Timeout(joinedCall(shape, levels = 2, last = if (chance(50)) Fail() else delay()), Write(rows++))
        val second = joinedCall(shape, levels = random.nextInt(1, 4), last = Hold())
        val steps = listOf(Write(rows++), first, if (chance(80)) Timeout(second, Write(rows++)) else second)
        val lock = Lock("k${keys++}", reentrant = false, annotated = true, finishOnCancel = chance(30))
        return Call(shape, lock, Demarcation.REQUIRED, InSequence(steps + Write(rows++)))
    }

    private fun joinedCall(caller: Shape, levels: Int, last: Step): Call {
        val shape = Shape.entries.filter { !it.isStream || !(it.isKotlin || caller.isKotlin) }.random(random)
        val transaction = listOf(Demarcation.NESTED, Demarcation.NESTED_OPERATOR, Demarcation.REQUIRED).random(random)
        val inner = if (levels > 1) joinedCall(shape, levels - 1, last) else last
        return Call(shape, null, transaction, InSequence(listOf(Write(rows++), inner)))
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
                val step = step(levels, heldKeys, mayBranch)
                add(step)
                (step as? Call)?.lock?.takeIf { !it.reentrant && chance(30) }?.let { add(lockAgain(it.key)) }
                if (chance(80)) add(Write(rows++))
            }
        },
    )

    /** The enclosing transaction may still keep the key. */
    private fun lockAgain(key: String): Call {
        val lock = Lock(key, reentrant = false, annotated = chance(50), finishOnCancel = chance(30))
        val transaction = Demarcation.REQUIRES_NEW.takeIf { lock.annotated && chance(30) }
        return Call(Shape.entries.random(random), lock, transaction, Write(rows++))
    }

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
