package io.redislock.spring.boot.shapes

import io.redislock.spring.boot.Locked
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.reactive.asFlow
import kotlinx.coroutines.reactor.awaitSingle
import org.springframework.data.r2dbc.repository.Query
import org.springframework.data.repository.Repository
import org.springframework.transaction.annotation.Transactional
import reactor.core.publisher.Mono

/** Where the annotation can stand in Kotlin. Each concrete class and each repository here is a shape. */
class KotlinShapesTest : ShapesContract() {
    // In the class

    interface Job {
        suspend fun run(id: Long, body: Body): String
    }

    open class Suspending : Job {
        @Locked(Body.KEY)
        @Transactional
        override suspend fun run(id: Long, body: Body): String = body.run().awaitSingle()
    }

    open class Flowing {
        @Locked(Body.KEY)
        @Transactional
        open fun run(id: Long, body: Body): Flow<String> = body.run().asFlow()
    }

    open class Overloads {
        @JvmOverloads
        @Locked(Body.KEY)
        @Transactional
        open fun run(id: Long, body: Body, note: String = ""): Mono<String> = body.run()
    }

    @Refused
    open class FinalFunction : Job {
        @Locked(Body.KEY)
        @Transactional
        final override suspend fun run(id: Long, body: Body): String = body.run().awaitSingle()
    }

    // In a base class

    abstract class Base {
        @Locked(Body.KEY)
        @Transactional
        open suspend fun run(id: Long, body: Body): String = body.run().awaitSingle()
    }

    open class InheritedForAnInterface : Base(), Job

    open class Overridden : Base() {
        override suspend fun run(id: Long, body: Body): String = body.run().awaitSingle()
    }

    // In an interface

    interface LockedJob {
        @Locked(Body.KEY)
        @Transactional
        suspend fun run(id: Long, body: Body): String
    }

    open class FromInterface : LockedJob {
        override suspend fun run(id: Long, body: Body): String = body.run().awaitSingle()
    }

    open class Delegating : LockedJob by FromInterface()

    interface DefaultJob {
        @Locked(Body.KEY)
        @Transactional
        fun run(id: Long, body: Body): Mono<String> = body.run()
    }

    open class DefaultBody : DefaultJob

    interface SuspendingDefaultJob {
        @Locked(Body.KEY)
        @Transactional
        suspend fun run(id: Long, body: Body): String = body.run().awaitSingle()
    }

    open class SuspendingDefaultBody : SuspendingDefaultJob

    @JvmDefaultWithoutCompatibility
    open class DefaultBodyWithoutABridge : DefaultJob

    // Generic: the implementation takes a primitive, and the interface an object

    interface Handler<C> {
        fun run(id: C, body: Body): Mono<String>
    }

    open class GenericImplementation : Handler<Long> {
        @Locked(Body.KEY)
        @Transactional
        override fun run(id: Long, body: Body): Mono<String> = body.run()
    }

    interface LockedHandler<C> {
        @Locked(Body.KEY)
        @Transactional
        fun run(id: C, body: Body): Mono<String>
    }

    open class FromGenericInterface : LockedHandler<Long> {
        override fun run(id: Long, body: Body): Mono<String> = body.run()
    }

    interface SuspendingHandler<C> {
        @Locked(Body.KEY)
        @Transactional
        suspend fun run(id: C, body: Body): String
    }

    open class FromSuspendingGenericInterface : SuspendingHandler<Long> {
        override suspend fun run(id: Long, body: Body): String = body.run().awaitSingle()
    }

    // Composed

    @Locked(Body.KEY)
    @Transactional
    annotation class OrderLock

    open class Composed : Job {
        @OrderLock
        override suspend fun run(id: Long, body: Body): String = body.run().awaitSingle()
    }

    open class DirectOverridingComposed : Job {
        @OrderLock
        @Locked(Body.KEY, expiry = "5m")
        override suspend fun run(id: Long, body: Body): String = body.run().awaitSingle()
    }

    // Spring Data

    interface SuspendingQueryMethod : Repository<Order, Long> {
        @Locked(Body.KEY)
        @Transactional
        @Query("SELECT CAST(:id AS VARCHAR)")
        suspend fun run(id: Long): String
    }

    interface DefaultBodyInARepository : DefaultJob, Repository<Order, Long>
}
