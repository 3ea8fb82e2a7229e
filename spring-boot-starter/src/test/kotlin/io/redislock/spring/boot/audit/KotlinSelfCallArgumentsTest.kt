package io.redislock.spring.boot.audit

import io.redislock.spring.boot.Contexts
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.support.Refusal
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.collect
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.map
import kotlinx.coroutines.flow.onEach
import kotlinx.coroutines.launch
import kotlinx.coroutines.yield
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test

/** Between two suspensions, a coroutine keeps its arguments in fields, which it reuses for other values. */
class KotlinSelfCallArgumentsTest {
    private val runner = Contexts.runner().withPropertyValues("redislock.in-memory=true")

    @Test
    fun callWithAnythingButTheLockedArgumentIsRefused() {
        val locked = Wrong::class.java.declaredMethods
            .filter { it.isAnnotationPresent(Locked::class.java) && !it.isSynthetic }
        runner.withBean(Wrong::class.java).run { context ->
            assertThat(Refusal.linesOf(context).map { it.substringBefore(" calls it on this").substringAfterLast('.') })
                .containsExactlyInAnyOrderElementsOf(locked.map { it.name })
        }
    }

    @Test
    fun callThatPassesTheLockedArgumentOnIsAccepted() {
        runner.withBean(Right::class.java).run { context -> assertThat(Refusal.linesOf(context)).isEmpty() }
    }

    open class Accounts {
        @Locked(KEY)
        open suspend fun credit(id: String, amount: Long = 1) {
            yield()
            check(id.length < amount)
        }

        @Locked(KEY)
        open suspend fun creditNumber(id: Long) = yield()

        @Locked(KEY)
        open suspend fun creditBoxed(id: Long?) = yield()

        @Locked(KEY)
        open suspend fun creditShort(id: Short) = yield()

        @Locked("'account:' + #größe")
        open suspend fun creditInGerman(größe: String) = yield()

        open suspend fun price(): Long = 1

        open suspend fun user(): String = "user"

        open suspend fun record(event: String, user: String) = yield()
    }

    open class Wrong : Accounts() {
        @Locked(KEY)
        open suspend fun afterASuspension(id: String, to: String) {
            credit(id)
            credit(to)
            yield()
        }

        @Locked(KEY)
        open suspend fun inAChild(id: String, to: String) {
            coroutineScope { launch { credit(to, id.length.toLong()) } }
        }

        @Locked("'account:' + #größe")
        open suspend fun otherArgumentInGerman(größe: String, to: String) = creditInGerman(größe + to)

        @Locked(KEY)
        open suspend fun eachOfAList(id: String, others: List<String>) = others.forEach { credit(it) }

        @Locked(KEY)
        open suspend fun changedInALoop(id: Long) {
            var current = id
            while (current > 0) {
                creditNumber(current)
                current /= 2
            }
        }

        @Locked(KEY)
        open fun itemOfAFlow(id: String, others: Flow<String>): Flow<Unit> = others.map { credit(it) }

        @Locked(KEY)
        open suspend fun itemInAFieldOfTheSameName(id: String, others: Flow<String>) {
            coroutineScope {
                record(id, user())
                others.onEach { credit(it) }.collect()
            }
        }

        @Locked(KEY)
        open suspend fun changedWhileSuspended(id: String, to: String) {
            var account = id
            try {
                account = to
                yield()
                account = id
            } finally {
                credit(account)
            }
        }

        @Locked(KEY)
        open suspend fun orADefault(id: Long?) = creditNumber(id ?: price())

        @Locked(KEY)
        open suspend fun narrowed(id: Int) = creditShort(id.toShort())

        @Locked(KEY)
        open suspend fun truncated(id: Number) = creditNumber(id.toLong())
    }

    open class Right : Accounts() {
        @Locked("'account:' + #account")
        open suspend fun betweenSuspensions(note: String, account: String): String {
            yield()
            credit(account)
            credit(amount = note.length.toLong(), id = account)
            yield()
            return note
        }

        @Locked(KEY)
        open suspend fun inALoop(id: Long, amounts: List<Long>) {
            amounts.forEach { _ -> creditNumber(id) }
            creditBoxed(id)
            yield()
        }

        @Locked(KEY)
        open suspend fun inAChild(id: String) {
            coroutineScope {
                yield()
                launch { helper(id) }
            }
        }

        @Locked(KEY)
        open suspend fun ifPresent(id: String?) {
            id?.let { credit(it) }
            try {
                yield()
            } finally {
                credit(id!!)
            }
        }

        @Locked(KEY)
        open fun inAFlow(id: String): Flow<Unit> = flow { emit(credit(id)) }.map { credit(id) }

        @Locked(KEY)
        open suspend fun besideSuspendingArguments(id: String) {
            credit(id, price())
            record("paid", user())
        }

        @Locked(KEY)
        open suspend fun besideInlinedLambdas(id: String, amounts: List<Long>) {
            val positive = amounts.filter { it > 0 }
            credit(id, positive.sumOf { it * 2 })
        }

        @Locked(KEY)
        open suspend fun required(id: Long?) = creditNumber(requireNotNull(id))

        @Locked(KEY)
        open suspend fun shortAfterASuspension(id: Short) {
            yield()
            creditShort(id)
        }

        @Locked(KEY)
        open suspend fun retried(id: String) {
            while (true) {
                try {
                    return credit(id, price())
                } catch (failed: IllegalStateException) {
                    record("failed: $failed", user())
                }
            }
        }

        private suspend fun helper(account: String) {
            yield()
            credit(account)
            yield()
        }
    }

    private companion object {
        const val KEY = "'account:' + #id"
    }
}
