package io.redislock.spring.boot.transactions

import kotlin.random.Random

/** A step of a program in which nothing is cancelled, and no two steps run at once. */
internal sealed class Action(private val text: String, private val children: List<Action> = emptyList()) {
    class Insert(val database: Int, val row: Int) : Action("insert row $row into database $database")

    class Select(val database: Int) : Action("select from database $database")

    /** Reports the name and the flags of the current transaction. */
    class Inspect : Action("inspect")

    class Publish(val event: Int) : Action("publish event $event")

    class Register(val callback: Int, val beforeCommit: Action?) :
        Action("register callback $callback", listOfNotNull(beforeCommit))

    class Throw : Action("throw")

    class Catch(val body: Action) : Action("catch", listOf(body))

    /** Emits an element from the enclosing stream, and waits until all its consumers have handled that. */
    class Emit : Action("emit")

    class Block(name: String, val actions: List<Action>) : Action(name, actions)

    /**
     * @param transaction is null for a call that at most takes a lock
     * @param passesOn whether each element goes on to the caller's own stream, after [forEach]
     */
    class Invoke(
        val id: Int,
        val shape: Shape,
        val transaction: Transaction?,
        val body: Block,
        val forEach: Catch?,
        val passesOn: Boolean,
    ) : Action(
        listOfNotNull("call $id:", shape, transaction, "passed on".takeIf { passesOn }).joinToString(" "),
        listOfNotNull(body, forEach),
    )

    /** @param rollbackOnly whether the operator's callback calls `setRollbackOnly` */
    class Transaction(val kind: TransactionKind, val byOperator: Boolean, val rollbackOnly: Boolean) {
        override fun toString() =
            kind.name + (if (byOperator) " by operator" else "") + (if (rollbackOnly) ", rollback only" else "")
    }

    val calls: List<Invoke> get() = children.flatMap { listOfNotNull(it as? Invoke) + it.calls }

    fun print(indent: String): String = "$indent$text\n" + children.joinToString("") { it.print("$indent  ") }
}

/** A program without locks. A [Locking] adds them. */
internal class Program(val seed: Long) {
    private val random = Random(seed)
    private var ids = 0

    val root = invoke(levels = 4, mayEmit = false, isRoot = true)

    private fun invoke(levels: Int, mayEmit: Boolean, isRoot: Boolean = false): Action.Invoke {
        val id = ids++
        val shape = Shape.entries.random(random)
        val transaction = if (chance(if (isRoot) 95 else 85)) transaction(shape, isRoot) else null
        val body = block("body", levels - 1, shape.isStream)
        val forEach = if (shape.isStream) Action.Catch(block("for each element", levels - 2, false)) else null
        return Action.Invoke(id, shape, transaction, body, forEach, mayEmit && shape.isStream && chance(50))
    }

    private fun transaction(shape: Shape, isRoot: Boolean): Action.Transaction {
        val kind = when {
            chance(if (isRoot) 60 else 10) -> TransactionKind.REQUIRED
            chance(20) -> TransactionKind.REQUIRES_NEW
            else -> TransactionKind.entries.random(random)
        }
        val byOperator = chance(25)
        return Action.Transaction(kind, byOperator, byOperator && shape != Shape.FLOW && chance(30))
    }

    private fun block(name: String, levels: Int, mayEmit: Boolean) =
        Action.Block(name, List(random.nextInt(1, if (mayEmit) 7 else 5)) { action(levels, mayEmit) })

    private fun action(levels: Int, mayEmit: Boolean): Action = when {
        mayEmit && chance(35) -> Action.Emit()
        levels > 0 && chance(40) -> invoke(levels, mayEmit).let { if (chance(60)) Action.Catch(it) else it }
        else -> when (random.nextInt(100)) {
            in 0..<40 -> insert()
            in 40..<55 -> Action.Select(database())
            in 55..<65 -> Action.Inspect()
            in 65..<75 -> Action.Publish(ids++)
            in 75..<93 -> Action.Register(ids++, if (chance(75)) null else beforeCommit())
            else -> Action.Throw()
        }
    }

    private fun beforeCommit() = if (chance(80)) insert() else Action.Throw()

    private fun insert() = Action.Insert(database(), ids++)

    private fun database() = if (chance(65)) 0 else 1

    private fun chance(percent: Int) = random.nextInt(100) < percent

    override fun toString() = "seed $seed\n" + root.print("  ")
}

/** Which calls of a program take a lock. */
internal enum class Locking(private val around: Boolean, private val inside: Boolean, private val finishes: Boolean) {
    NONE(false, false, false),
    AROUND(true, false, false),
    INSIDE(false, true, false),
    INSIDE_FINISHING(false, true, true),
    EVERYWHERE_FINISHING(true, true, true),

    /**
     * The calls during which no other runs share one key, which their transactions keep. A stream's consumer outside
     * all transactions is another caller, and has to wait for the stream's end, so it gets keys of its own.
     */
    INSIDE_ON_ONE_KEY(false, true, false),
    ;

    fun lockOf(call: Action.Invoke, program: Program): Lock? {
        val random = Random(program.seed * 1000 + call.id)
        val isLocked = if (call === program.root) around else inside && random.nextInt(100) < 60
        val annotated = call.transaction?.byOperator != true && random.nextBoolean()
        val shares = this == INSIDE_ON_ONE_KEY && !call.shape.isStream && call.calls.isEmpty() &&
            program.root.transaction != null && call in program.root.body.calls
        val id = if (shares) "shared" else call.id
        return Lock("${program.seed}:$name:$id", false, annotated, finishes).takeIf { isLocked }
    }
}
