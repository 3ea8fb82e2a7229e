package io.redislock.spring.boot.transactions

/** A node of a generated program. Nodes are compared by identity. */
internal sealed class Step(val children: List<Step> = emptyList()) {
    fun print(indent: String = ""): String = "$indent$this\n" + children.joinToString("") { it.print("$indent  ") }
}

internal class Write(val row: Int) : Step() {
    override fun toString() = "write $row"
}

internal class Delay(val millis: Long) : Step() {
    override fun toString() = "delay $millis ms"
}

/** A slow step. The nearest enclosing [Timeout] expires during it, or else the [Mishap] of the root happens. */
internal class Hold : Step() {
    override fun toString() = "hold"
}

internal class Fail : Step() {
    override fun toString() = "fail"
}

internal class InSequence(steps: List<Step>) : Step(steps) {
    override fun toString() = "in sequence"
}

/** The failure of one branch cancels the others. */
internal class InParallel(branches: List<Step>) : Step(branches) {
    override fun toString() = "in parallel"
}

/** The fallback also runs if the body fails. */
internal class Timeout(val body: Step, val fallback: Step?) : Step(listOfNotNull(body, fallback)) {
    override fun toString() = if (fallback == null) "timeout" else "timeout, with the second step as its fallback"
}

/** A call that takes a lock, demarcates a transaction, or does both with the lock outside. */
internal class Call(val shape: Shape, val lock: Lock?, val transaction: Demarcation?, val body: Step) :
    Step(listOf(body)) {
    override fun toString() = listOfNotNull(lock, transaction, shape).joinToString(" ")
}

/** What a call returns. Its body is written with coroutines for the last two, and with Reactor for the others. */
internal enum class Shape(val isKotlin: Boolean, val isStream: Boolean) {
    MONO(false, false),
    FLUX(false, true),
    SUSPENDING(true, false),
    FLOW(true, true),
}

/** @param annotated whether this is `@Locked`, rather than `withLock` or one of its variants */
internal class Lock(val key: String, val reentrant: Boolean, val annotated: Boolean, val finishOnCancel: Boolean) {
    override fun toString() = (if (annotated) "@Locked" else "withLock") + "($key" +
        (if (reentrant) ", reentrant" else "") + (if (finishOnCancel) ", finishOnCancel" else "") + ")"
}

internal enum class Demarcation { REQUIRED, REQUIRES_NEW, OPERATOR, NESTED, NESTED_OPERATOR }

internal enum class Mishap { NONE, CANCEL, LOST_LOCK }

internal enum class Setup(vararg val properties: String) {
    DEFAULTS,
    FINISH_METHODS("redislock.finish-methods-on-cancel=true"),
    FINISH_ALL("redislock.finish-on-cancel=true"),
    OWN_LOCKS_BEAN("redislock.finish-methods-on-cancel=true"),
    ;

    fun finishes(lock: Lock?, shape: Shape) = when {
        lock == null -> false
        lock.finishOnCancel || this == FINISH_ALL -> true
        else -> this != DEFAULTS && lock.annotated && (shape == Shape.MONO || shape == Shape.SUSPENDING)
    }

    companion object {
        fun of(seed: Long) = entries[seed.mod(entries.size)]
    }
}

internal class CallTree(val seed: Long, val root: Call, val mishap: Mishap) {
    val setup = Setup.of(seed)

    override fun toString() = "seed $seed, setup $setup, mishap $mishap\n" + root.print("  ")
}
