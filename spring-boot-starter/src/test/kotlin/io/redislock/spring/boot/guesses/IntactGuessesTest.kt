package io.redislock.spring.boot.guesses

import io.redislock.testsupport.MdcHook
import io.redislock.testsupport.RedisServer
import java.lang.reflect.Proxy
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.reactivestreams.Subscription
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import reactor.core.CoreSubscriber
import reactor.core.Fuseable
import reactor.core.Fuseable.QueueSubscription
import reactor.core.publisher.Hooks
import reactor.core.publisher.Operators

@Tag("slow")
@Tag("versions")
@ExtendWith(OutputCaptureExtension::class)
internal class IntactGuessesTest {
    @Test
    fun supportedLibrariesDrawNoReportEvenUnderAHook(log: CapturedOutput) {
        runApplications()
        MdcHook().use { runApplications() }

        assertThat(log.all).contains("started").doesNotContain("refused", "The locks cannot")
    }

    @Test
    fun hookThatHidesThePipelineStopsNoApplication(log: CapturedOutput) {
        Hooks.onEachOperator("opaque", Operators.lift<Any, Any> { _, actual -> opaque(actual) })
        try {
            runApplications()
        } finally {
            Hooks.resetOnEachOperator("opaque")
        }

        assertThat(log.all).contains("started").doesNotContain("refused", "find the coroutine")
    }

    private fun runApplications() = GuessingApplications.main(arrayOf(RedisServer.shared().uri()))

    private fun opaque(actual: CoreSubscriber<in Any>): CoreSubscriber<Any> =
        object : CoreSubscriber<Any> {
            override fun currentContext() = actual.currentContext()

            override fun onSubscribe(subscription: Subscription) = actual.onSubscribe(hide(subscription))

            override fun onNext(value: Any) = actual.onNext(value)

            override fun onError(failure: Throwable) = actual.onError(failure)

            override fun onComplete() = actual.onComplete()
        }

    /** A proxy has no field that leads to its target. */
    private fun hide(subscription: Subscription): Subscription =
        Proxy.newProxyInstance(javaClass.classLoader, arrayOf(QueueSubscription::class.java)) { _, method, args ->
            if (method.name == "requestFusion") Fuseable.NONE else method.invoke(subscription, *args.orEmpty())
        } as Subscription
}
