package io.redislock.spring.boot.recipes

import io.netty.buffer.ByteBuf
import io.netty.buffer.Unpooled
import io.redislock.LockOptions
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.RedisLockAutoConfiguration
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.spring.boot.support.WebFluxApplication
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import java.net.Socket
import java.time.Duration
import java.util.UUID
import java.util.concurrent.CompletableFuture
import java.util.concurrent.CopyOnWriteArrayList
import java.util.function.Supplier
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.reactive.asFlow
import kotlinx.coroutines.reactor.awaitSingle
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Tag
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.springframework.boot.autoconfigure.AutoConfigurations
import org.springframework.boot.test.context.runner.ApplicationContextRunner
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import org.springframework.context.ApplicationContext
import org.springframework.core.io.buffer.DataBuffer
import org.springframework.core.io.buffer.DataBufferUtils
import org.springframework.core.io.buffer.NettyDataBufferFactory
import org.springframework.http.ResponseEntity
import org.springframework.web.bind.annotation.GetMapping
import org.springframework.web.bind.annotation.RestController
import org.springframework.web.server.WebFilter
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono

/** Downloads whose buffers are allocated after the client has left. */
@ExtendWith(OutputCaptureExtension::class)
internal class PooledBuffersTest {

    private class Download {
        val begun = CompletableFuture<Unit>()
        val cancelled = CompletableFuture<Unit>()
        val proceed = CompletableFuture<Unit>()
        val buffers = CopyOnWriteArrayList<ByteBuf>()
    }

    @RestController
    open class Files(private val locks: ReactiveRedisLocks, private val read: Mono<DataBuffer>) {

        @GetMapping("/flux")
        @Locked(KEY, finishOnCancel = true)
        open fun flux(): Flux<DataBuffer> = read.repeat(3)

        @GetMapping("/flow")
        @Locked(KEY, finishOnCancel = true)
        open fun flow(): Flow<DataBuffer> = read.repeat(3).asFlow()

        @GetMapping("/entity")
        @Locked(KEY)
        open fun entity(): Mono<ResponseEntity<DataBuffer>> = read.map { ResponseEntity.ok(it) }

        @GetMapping("/netty")
        @Locked(KEY)
        open fun netty(): Mono<ByteBuf> = read.map(NettyDataBufferFactory::toByteBuf)

        @GetMapping("/suspending")
        @Locked(KEY)
        open suspend fun suspending(): DataBuffer = read.awaitSingle()

        @GetMapping("/bare")
        @Locked(KEY)
        open fun bare(): Mono<DataBuffer> = read

        @GetMapping("/stream")
        @Locked(KEY)
        open fun stream(): Flux<DataBuffer> = read.repeat(3)

        @GetMapping("/stopped")
        @Locked(KEY, stopOnCancel = true)
        open fun stopped(): Mono<ResponseEntity<DataBuffer>> = read.map { ResponseEntity.ok(it) }

        @GetMapping("/bytes")
        @Locked(KEY, finishOnCancel = true)
        open fun bytes(): Flux<ByteArray> = read.repeat(3).map { it.asInputStream(true).use { all -> all.readBytes() } }

        @GetMapping("/hooked")
        open fun hooked(): Flux<DataBuffer> =
            locks.withLockMany<DataBuffer>("file", locks.defaults().finishOnCancel()) { read.repeat(3) }
                .doOnDiscard(DataBuffer::class.java) { DataBufferUtils.release(it) }

        @Locked(KEY, finishOnCancel = true, suppressWarnings = ["pooled-buffers"])
        open fun suppressed(): Flux<DataBuffer> = Flux.empty()
    }

    @Volatile private var download = Download()

    private val read: Mono<DataBuffer> = Mono.defer {
        download.begun.complete(Unit)
        Mono.fromFuture(download.proceed, true)
    }.map {
        val buffer = Unpooled.buffer().writeByte(1).also(download.buffers::add)
        NettyDataBufferFactory(buffer.alloc()).wrap(buffer)
    }

    @Test
    @Tag("slow")
    @Tag("versions")
    fun startupWarnsOfExactlyTheMethodsThatLeak(log: CapturedOutput) {
        val filter = WebFilter { exchange, chain ->
            chain.filter(exchange).doFinally { download.cancelled.complete(Unit) }
        }
        WebFluxApplication.start(
            {
                it.registerBean(WebFilter::class.java, Supplier { filter })
                it.registerBean(Files::class.java, Supplier { Files(it.getBean(ReactiveRedisLocks::class.java), read) })
            },
            "redislock.finish-methods-on-cancel=true",
            "redislock.key-prefix=${UUID.randomUUID()}:",
        ).use { context ->
            val leaking = listOf("flux", "flow", "entity", "netty")
            val safe = listOf("bare", "suspending", "stream", "stopped", "bytes", "hooked")

            assertThat(warnedMethods(log)).containsExactlyInAnyOrderElementsOf(leaking)
            assertThat(leaking).allMatch { leaksWhenAbandoned(context, it, Duration.ofMillis(300)) }
            assertThat(safe).noneMatch { leaksWhenAbandoned(context, it, Await.PATIENCE) }
        }
    }

    @Test
    fun finishingByDefaultWarnsAtTheFirstCall(log: CapturedOutput) {
        val locks = InMemoryLocks(LockOptions.defaults().finishOnCancel())
        ApplicationContextRunner().withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration::class.java))
            .withBean(InMemoryLocks::class.java, { locks })
            .withBean(Files::class.java, { Files(locks, Mono.empty()) })
            .run { context ->
                assertThat(warnedMethods(log)).containsExactlyInAnyOrder("flux", "flow")

                with(context.getBean(Files::class.java)) { Mono.`when`(flux(), stream(), bare(), stopped()).block() }

                assertThat(warnedMethods(log)).containsExactlyInAnyOrder("flux", "flow", "stream")
                assertThat(log.all).contains("byte[]", "stopOnCancel")
            }
    }

    private fun leaksWhenAbandoned(context: ApplicationContext, path: String, patience: Duration): Boolean {
        download = Download()
        Socket("127.0.0.1", context.environment.getRequiredProperty("local.server.port").toInt()).use {
            it.getOutputStream().write("GET /$path HTTP/1.1\r\nHost: localhost\r\n\r\n".toByteArray())
            assertThat(download.begun).succeedsWithin(Await.PATIENCE)
        }
        assertThat(download.cancelled).succeedsWithin(Await.PATIENCE)
        download.proceed.complete(Unit)
        val locks = context.getBean(ReactiveRedisLocks::class.java)
        Await.until("the lock is free") { locks.query("file").block() == null }
        assertThat(download.buffers.isEmpty()).isEqualTo(path in listOf("stream", "stopped"))
        return !Await.within(patience) { download.buffers.all { it.refCnt() == 0 } }
    }

    private fun warnedMethods(log: CapturedOutput) = Regex("""Files\.(\w+): .*"pooled-buffers"""")
        .findAll(FlushedLog.read(log)).map { it.groupValues[1] }.toList()

    private companion object {
        const val KEY = "'file'"
    }
}
