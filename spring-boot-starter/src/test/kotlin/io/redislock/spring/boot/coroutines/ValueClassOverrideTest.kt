package io.redislock.spring.boot.coroutines

import io.redislock.reactor.RedisLock
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.RedisLockAutoConfiguration
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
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

    @Test
    fun annotationOnTheOverrideMissesCallsThroughTheSupertype(log: CapturedOutput) {
        runner.withBean(LockedOverride::class.java).run { context ->
            val handler: Handler<Id> = context.getBean(LockedOverride::class.java)

            assertThat(callGenerically(handler, Id("7")).block(Await.PATIENCE) == false).isTrue()
            assertThat(FlushedLog.read(log))
                .containsOnlyOnce("calls through the generic supertype run without the lock")
        }
    }

    @Test
    fun annotationOnTheSupertypeMissesDirectCalls(log: CapturedOutput) {
        runner.withBean(PlainOverride::class.java).run { context ->
            val call = context.getBean(PlainOverride::class.java).handle(Id("7"))

            assertThat(call.block(Await.PATIENCE) == false).isTrue()
            assertThat(FlushedLog.read(log)).containsOnlyOnce("direct calls of that override run without the lock")
        }
    }

    @Test
    fun otherOverridesAndOverloadsDrawNoWarning(log: CapturedOutput) {
        runner.withBean(Overloaded::class.java).run { assertThat(it).hasNotFailed() }
        runner.withPropertyValues("spring.aop.proxy-target-class=false").withBean(PlainOverride::class.java)
            .run { assertThat(it).hasNotFailed() }

        assertThat(FlushedLog.read(log)).doesNotContain("@Locked on")
    }

    private fun <T> callGenerically(handler: Handler<T>, id: T) = handler.handle(id)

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

    open class Overloaded : LockedHandler<String> {
        override fun handle(id: String) = isLocked()

        open fun handle(id: Id) = isLocked()
    }
}
