package io.redislock.spring.boot.shapes

import io.redislock.spring.boot.Locked
import kotlinx.coroutines.async
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.reactor.awaitSingle
import kotlinx.coroutines.reactor.mono
import kotlinx.coroutines.yield
import org.junit.jupiter.api.Tag
import org.springframework.beans.factory.annotation.Autowired
import org.springframework.context.annotation.Lazy
import org.springframework.web.reactive.function.server.ServerResponse
import org.springframework.web.reactive.function.server.bodyAndAwait
import org.springframework.web.reactive.function.server.bodyValueAndAwait
import reactor.core.publisher.Mono

/** Kotlin that compiles and yet would run unlocked, each followed by its correct twins. */
@Tag("slow")
@Tag("versions")
class KotlinWarningsTest : WarningsContract() {
    abstract class Payments {
        @Locked(Body.KEY)
        open suspend fun pay(id: Long, body: Body, note: String = ""): String {
            yield()
            return body.run().awaitSingle() + note
        }

        @Locked(Body.KEY)
        open fun settle(id: Long, body: Body): Mono<String> = body.run()

        open suspend fun later(id: Long): Long {
            yield()
            return id
        }
    }

    @Unlocked(Unlocked.SELF_CALL)
    open class Direct : Payments() {
        open suspend fun run(id: Long, body: Body): String = pay(id, body, "")
    }

    open class DirectOnTheProxy : Payments() {
        @Autowired
        @Lazy
        private lateinit var self: DirectOnTheProxy

        open suspend fun run(id: Long, body: Body): String = self.pay(id, body, "")
    }

    @Unlocked(Unlocked.SELF_CALL)
    open class WithADefault : Payments() {
        open suspend fun run(id: Long, body: Body): String = pay(id, body)
    }

    open class WithADefaultOnTheProxy : Payments() {
        @Autowired
        @Lazy
        private lateinit var self: WithADefaultOnTheProxy

        open suspend fun run(id: Long, body: Body): String = self.pay(id, body)
    }

    @Unlocked(Unlocked.SELF_CALL)
    open class AcrossASuspension : Payments() {
        open suspend fun run(id: Long, body: Body): String = pay(later(id), body, "")
    }

    open class AcrossASuspensionOnTheProxy : Payments() {
        @Autowired
        @Lazy
        private lateinit var self: AcrossASuspensionOnTheProxy

        open suspend fun run(id: Long, body: Body): String = self.pay(later(id), body, "")
    }

    @Unlocked(Unlocked.SELF_CALL)
    open class SuspendingLambda : Payments() {
        open suspend fun run(id: Long, body: Body): String = coroutineScope { async { pay(id, body) }.await() }
    }

    open class SuspendingLambdaOnTheProxy : Payments() {
        @Autowired
        @Lazy
        private lateinit var self: SuspendingLambdaOnTheProxy

        open suspend fun run(id: Long, body: Body): String = coroutineScope { async { self.pay(id, body) }.await() }
    }

    @Unlocked(Unlocked.SELF_CALL)
    open class Lambda : Payments() {
        open fun run(id: Long, body: Body): Mono<String> = Mono.just(id).flatMap { settle(it, body) }
    }

    open class LambdaOnTheProxy : Payments() {
        @Autowired
        @Lazy
        private lateinit var self: LambdaOnTheProxy

        open fun run(id: Long, body: Body): Mono<String> = Mono.just(id).flatMap { self.settle(it, body) }
    }

    @Unlocked(Unlocked.SELF_CALL)
    open class Reference : Payments() {
        private suspend fun apply(paying: suspend (Long, Body, String) -> String, id: Long, body: Body) =
            paying(id, body, "")

        open suspend fun run(id: Long, body: Body): String = apply(this::pay, id, body)
    }

    open class ReferenceOnTheProxy : Payments() {
        @Autowired
        @Lazy
        private lateinit var self: ReferenceOnTheProxy

        private suspend fun apply(paying: suspend (Long, Body, String) -> String, id: Long, body: Body) =
            paying(id, body, "")

        open suspend fun run(id: Long, body: Body): String = apply(self::pay, id, body)
    }

    open class SuspendingLambdaUnderTheSameKey : Payments() {
        @Locked(Body.KEY)
        open suspend fun run(id: Long, body: Body): String = coroutineScope { async { pay(id, body) }.await() }
    }

    @Unlocked(Unlocked.SELF_CALL)
    open class ScopeFunction : Payments() {
        open suspend fun run(id: Long, body: Body): String = with(this) { pay(id, body) }
    }

    @Unlocked(Unlocked.SELF_CALL)
    open class LambdaInAScopeFunction : Payments() {
        open fun run(id: Long, body: Body): Mono<String> = runCatching { mono { pay(id, body) } }.getOrThrow()
    }

    open class ScopeFunctionOnTheProxy : Payments() {
        @Autowired
        @Lazy
        private lateinit var self: ScopeFunctionOnTheProxy

        open suspend fun run(id: Long, body: Body): String = with(self) { pay(id, body) }
    }

    /** The proxy cannot override it, and so runs it on itself. */
    open class FinalCaller : Payments() {
        suspend fun run(id: Long, body: Body): String = pay(id, body)
    }

    @Unlocked(Unlocked.LATE_BODY)
    open class FunctionalBody {
        @Locked(Body.KEY)
        open suspend fun run(id: Long, body: Body): ServerResponse =
            ServerResponse.ok().bodyAndAwait(flow { emit(body.run().awaitSingle()) })
    }

    open class FunctionalBodyValue {
        @Locked(Body.KEY)
        open suspend fun run(id: Long, body: Body): ServerResponse =
            ServerResponse.ok().bodyValueAndAwait(body.run().awaitSingle())
    }

    @Unlocked(Unlocked.PUBLISHER_IN_THE_KEY)
    open class PublisherInTheKey {
        @Locked(Body.KEY)
        open suspend fun run(id: Mono<Long>, body: Body): String = body.run().awaitSingle()
    }

    open class BracesInTheKey {
        @Locked("'order:' + {#id}")
        open suspend fun run(id: Long, body: Body): String = body.run().awaitSingle()
    }
}
