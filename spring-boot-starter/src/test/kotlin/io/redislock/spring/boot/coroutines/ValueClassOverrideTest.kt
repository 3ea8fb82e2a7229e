package io.redislock.spring.boot.coroutines

import io.redislock.reactor.RedisLock
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.RedisLockAutoConfiguration
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import kotlin.time.Duration
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.boot.autoconfigure.AutoConfigurations
import org.springframework.boot.autoconfigure.aop.AopAutoConfiguration
import org.springframework.boot.test.context.runner.ApplicationContextRunner
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import reactor.core.publisher.Mono

private fun isLocked(): Mono<Boolean> = RedisLock.current().hasElement()

/** An override with a value class in place of a type parameter is two methods on the JVM. */
@ExtendWith(OutputCaptureExtension::class)
internal class ValueClassOverrideTest {
    private val runner = ApplicationContextRunner()
        .withConfiguration(
            AutoConfigurations.of(RedisLockAutoConfiguration::class.java, AopAutoConfiguration::class.java),
        )
        .withBean(InMemoryLocks::class.java, { InMemoryLocks() })

    @ParameterizedTest
    @ValueSource(classes = [LockedOverride::class, LockedTimedOverride::class])
    fun annotationOnTheOverrideIsRefused(type: Class<*>) {
        runner.withBean(type).run { context ->
            assertThat(context).failure.hasMessageContaining("calls through the generic supertype run without the lock")
        }
    }

    @ParameterizedTest
    @ValueSource(classes = [PlainOverride::class, PlainTimedOverride::class])
    fun annotationOnTheSupertypeIsRefused(type: Class<*>) {
        runner.withBean(type).run { context ->
            assertThat(context).failure.hasMessageContaining("direct calls of that override run without the lock")
        }
    }

    @Test
    fun annotationOnBothLocksBothRoutes(log: CapturedOutput) {
        runner.withBean(LockedTwice::class.java).run { context ->
            val bean = context.getBean(LockedTwice::class.java)
            val calls = listOf(callGenerically(bean, Id("7")), bean.handle(Id("7")))

            assertThat(calls.map { it.block(Await.PATIENCE) }).containsOnly(true)
            assertThat(FlushedLog.read(log)).doesNotContain("@Locked on")
        }
    }

    @Test
    fun otherOverridesAndOverloadsDrawNoWarning(log: CapturedOutput) {
        runner.withBean(Overloaded::class.java).run { assertThat(it).hasNotFailed() }
        runner.withBean(LockedOverload::class.java).run { assertThat(it).hasNotFailed() }
        runner.withPropertyValues("spring.aop.proxy-target-class=false").withBean(PlainOverride::class.java)
            .run { assertThat(it).hasNotFailed() }

        assertThat(FlushedLog.read(log)).doesNotContain("@Locked on")
    }

    private fun <T> callGenerically(handler: LockedHandler<T>, id: T) = handler.handle(id)

    @JvmInline
    value class Id(val text: String)

    interface Handler<T> {
        fun handle(id: T): Mono<Boolean>
    }

    interface LockedHandler<T> {
        @Locked("'order'")
        fun handle(id: T): Mono<Boolean>
    }

    open class LockedOverride : Handler<Id> {
        @Locked("'order'")
        override fun handle(id: Id) = isLocked()
    }

    open class PlainOverride : LockedHandler<Id> {
        override fun handle(id: Id) = isLocked()
    }

    open class LockedTwice : LockedHandler<Id> {
        @Locked("'order'")
        override fun handle(id: Id) = isLocked()
    }

    interface TimedHandler<T> {
        fun handle(id: T, limit: Duration): Mono<Boolean>
    }

    interface LockedTimedHandler<T> {
        @Locked("'order'")
        fun handle(id: T, limit: Duration): Mono<Boolean>
    }

    open class LockedTimedOverride : TimedHandler<Id> {
        @Locked("'order'")
        override fun handle(id: Id, limit: Duration) = isLocked()
    }

    open class PlainTimedOverride : LockedTimedHandler<Id> {
        override fun handle(id: Id, limit: Duration) = isLocked()
    }

    open class LockedOverload : TimedHandler<Id> {
        override fun handle(id: Id, limit: Duration) = isLocked()

        @Locked("'order'")
        open fun handle(text: String, limit: Duration) = isLocked()
    }

    open class Overloaded : LockedHandler<String> {
        override fun handle(id: String) = isLocked()

        open fun handle(id: Id) = isLocked()
    }
}
