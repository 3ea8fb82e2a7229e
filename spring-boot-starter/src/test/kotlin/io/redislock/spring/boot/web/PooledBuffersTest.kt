package io.redislock.spring.boot.web

import io.netty.buffer.ByteBuf
import io.netty.buffer.Unpooled
import io.redislock.LockOptions
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.withLockAndAwait
import io.redislock.reactor.withLockAsFlow
import io.redislock.spring.boot.Locked
import io.redislock.spring.boot.RedisLockAutoConfiguration
import io.redislock.spring.boot.support.FlushedLog
import io.redislock.spring.boot.support.WebFluxApplication
import io.redislock.test.InMemoryLocks
import io.redislock.testsupport.Await
import java.net.Socket
import java.util.concurrent.CopyOnWriteArrayList
import java.util.function.Supplier
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.asFlow
import kotlinx.coroutines.reactive.asFlow
import kotlinx.coroutines.reactor.awaitSingle
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.AfterAll
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.TestInstance
import org.junit.jupiter.api.extension.ExtendWith
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.boot.autoconfigure.AutoConfigurations
import org.springframework.boot.test.context.runner.ApplicationContextRunner
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import org.springframework.context.annotation.AnnotatedBeanDefinitionReader
import org.springframework.core.io.buffer.DataBuffer
import org.springframework.core.io.buffer.DataBufferUtils
import org.springframework.core.io.buffer.NettyDataBufferFactory
import org.springframework.http.ResponseEntity
import org.springframework.web.bind.annotation.PathVariable
import org.springframework.web.bind.annotation.RequestMapping
import org.springframework.web.bind.annotation.RestController
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono

/** Downloads whose buffers are allocated after the client has left. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@ExtendWith(OutputCaptureExtension::class)
internal open class PooledBuffersTest {
    /** The test keeps one reference to each buffer, so that a second release shows too. */
    class Storage {
        val buffers = CopyOnWriteArrayList<ByteBuf>()

        fun read(id: String): Mono<DataBuffer> = Order.of(id).pause().map {
            val buffer = Unpooled.buffer().writeByte(1).retain().also(buffers::add)
            NettyDataBufferFactory(buffer.alloc()).wrap(buffer)
        }

        fun stream(id: String): Flux<DataBuffer> = read(id).repeat(2)
    }

    open class Files(private val storage: Storage) {
        @Locked("#a0")
        open fun list(id: String): Mono<List<DataBuffer>> = storage.stream(id).collectList()

        @Locked("#a0")
        open suspend fun suspending(id: String): List<DataBuffer> = storage.stream(id).collectList().awaitSingle()

        @Locked("#a0", finishOnCancel = true)
        open suspend fun finishing(id: String): List<DataBuffer> = storage.stream(id).collectList().awaitSingle()

        @Locked("#a0")
        open fun entity(id: String): Mono<ResponseEntity<DataBuffer>> = storage.read(id).map { ResponseEntity.ok(it) }

        @Locked("#a0", finishOnCancel = true)
        open fun flux(id: String): Flux<DataBuffer> = storage.stream(id)

        @Locked("#a0", finishOnCancel = true)
        open fun flow(id: String): Flow<DataBuffer> = storage.stream(id).asFlow()
    }

    @RestController
    class Downloads(private val locks: ReactiveRedisLocks, private val storage: Storage, private val files: Files) {
        private val finishing = locks.defaults().finishOnCancel()

        @RequestMapping("/stream/{form}/{id}")
        fun stream(@PathVariable("form") form: String, @PathVariable("id") id: String): Flux<DataBuffer> {
            val list = storage.stream(id).collectList()
            return when (form) {
                "withLock" -> locks.withLock(id) { list }.flatMapIterable { it }
                "finishing" -> locks.withLock(id, finishing) { list }.flatMapMany { Flux.fromIterable(it) }
                "hooked" -> stream("finishing", id).doOnDiscard(DataBuffer::class.java) { DataBufferUtils.release(it) }
                "many" -> locks.withLockMany(id, finishing) { storage.stream(id) }
                "manyHooked" -> stream("many", id).doOnDiscard(DataBuffer::class.java) { DataBufferUtils.release(it) }
                "annotated" -> files.list(id).flatMapMany { Flux.fromIterable(it) }
                else -> files.flux(id)
            }
        }

        @RequestMapping("/flow/{form}/{id}")
        suspend fun flow(@PathVariable("form") form: String, @PathVariable("id") id: String): Flow<DataBuffer> {
            val list = storage.stream(id).collectList()
            return when (form) {
                "andAwait" -> locks.withLockAndAwait(id) { list.awaitSingle() }.asFlow()
                "finishing" -> locks.withLockAndAwait(id, finishing) { list.awaitSingle() }.asFlow()
                "asFlow" -> locks.withLockAsFlow(id, finishing) { storage.stream(id).asFlow() }
                "suspending" -> files.suspending(id).asFlow()
                "finishingAnnotated" -> files.finishing(id).asFlow()
                else -> files.flow(id)
            }
        }

        @RequestMapping("/entity/{form}/{id}")
        fun entity(@PathVariable("form") form: String, @PathVariable("id") id: String) =
            if (form == "annotated") files.entity(id) else bare(id).map { ResponseEntity.ok(it) }

        @RequestMapping("/bare/{id}")
        fun bare(@PathVariable("id") id: String): Mono<DataBuffer> = locks.withLock(id, finishing) { storage.read(id) }

        @RequestMapping("/netty/{id}")
        fun netty(@PathVariable("id") id: String): Mono<ByteBuf> =
            locks.withLock(id, finishing) { storage.read(id).map(NettyDataBufferFactory::toByteBuf) }

        /** As Reactor Netty's own streams do, this one releases each buffer once it has been consumed. */
        @RequestMapping("/borrowed/{id}")
        fun borrowed(@PathVariable("id") id: String): Flux<Int> = locks.withLockMany(id, finishing) {
            storage.stream(id).map(NettyDataBufferFactory::toByteBuf)
                .concatMap({ Mono.just(it).hide().doAfterTerminate(it::release) }, 0)
        }.map { it.readableBytes() }
    }

    open class Unreleased {
        @Locked("'file'")
        open fun netty(): Flux<ByteBuf> = Flux.empty()

        @Locked("'file'")
        open fun wrapped(): Mono<Pair<String, DataBuffer>> = Mono.empty()

        @Locked("'file'")
        open fun known(): Mono<ResponseEntity<List<DataBuffer>>> = Mono.empty()

        @Locked("'file'", stopOnCancel = true)
        open fun stopped(): Flux<ByteBuf> = Flux.empty()

        @Locked("'file'", suppressWarnings = ["pooled-buffers"])
        open fun suppressed(): Flux<ByteBuf> = Flux.empty()
    }

    private val storage = Storage()
    private val application = WebFluxApplication.start(
        {
            it.registerBean(Storage::class.java, Supplier { storage })
            AnnotatedBeanDefinitionReader(it)
                .register(AnnotatedWork::class.java, Shop::class.java, Files::class.java, Downloads::class.java)
        },
        "server.shutdown=immediate",
    )

    @AfterAll
    fun close() = application.close()

    @ParameterizedTest
    @ValueSource(
        strings = [
            "POST /stream/withLock", "POST /stream/annotated", "POST /stream/hooked", "POST /entity/annotated",
            "POST /bare", "POST /netty", "POST /flow/andAwait", "POST /flow/suspending",
            "GET /stream/finishing", "GET /stream/hooked", "GET /stream/many", "GET /stream/manyHooked",
            "GET /stream/flux", "GET /entity/withLock", "GET /bare", "GET /netty", "GET /borrowed",
            "GET /flow/finishing", "GET /flow/asFlow", "GET /flow/finishingAnnotated", "GET /flow/annotated",
        ],
    )
    fun eachBufferIsReleasedOnce(request: String) {
        val order = Order()
        storage.buffers.clear()
        Socket("127.0.0.1", application.environment.getRequiredProperty("local.server.port").toInt()).use {
            it.getOutputStream().write("$request/${order.id} HTTP/1.1\r\nHost: localhost\r\n\r\n".toByteArray())
            assertThat(order.begun).succeedsWithin(Await.PATIENCE)
        }
        assertThat(order.disconnected).succeedsWithin(Await.PATIENCE)

        order.proceed.complete(Unit)

        assertThat(order.end).succeedsWithin(Await.PATIENCE)
        val locks = application.getBean(ReactiveRedisLocks::class.java)
        Await.until("the lock is free") { locks.query(order.id).block() == null }
        Await.until("the buffers are released") { storage.buffers.all { it.refCnt() < 2 } }
        assertThat(storage.buffers.map { it.refCnt() }).isNotEmpty.containsOnly(1)
    }

    @Test
    fun finishingMethodWhoseBuffersCannotBeReleasedDrawsAWarning(log: CapturedOutput) {
        ApplicationContextRunner().withConfiguration(AutoConfigurations.of(RedisLockAutoConfiguration::class.java))
            .withBean(InMemoryLocks::class.java, { InMemoryLocks(LockOptions.defaults().finishOnCancel()) })
            .withBean(Unreleased::class.java)
            .run { context ->
                with(context.getBean(Unreleased::class.java)) {
                    Mono.`when`(netty(), wrapped(), known(), stopped(), suppressed()).block()
                }

                val warnings = Regex("""Unreleased\.(\w+): .*"pooled-buffers"""").findAll(FlushedLog.read(log))
                assertThat(warnings.map { it.groupValues[1] }.toList()).containsExactlyInAnyOrder("netty", "wrapped")
                assertThat(log.all).contains("byte[]", "stopOnCancel")
            }
    }
}
