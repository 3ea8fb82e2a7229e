package io.redislock.spring.boot.transactions

import io.redislock.testsupport.PostgresServer
import java.util.UUID
import java.util.concurrent.Executors
import kotlin.random.Random
import reactor.core.publisher.Flux
import reactor.core.publisher.Mono
import reactor.core.scheduler.Schedulers

/** What the tests of generated programs share. `CONTRIBUTING.md` describes their system properties. */
internal object GeneratedTests {
    private const val PROGRAMS_AT_ONCE = 16
    private const val MAX_FAILURES = 3L

    fun chooseSeeds(fixed: Int): List<Long> {
        val fresh = System.getProperty("trees")?.toInt()
        val chosen = System.getProperty("seed")?.toLongOrNull()
        val first = chosen ?: if (fresh == null) 0 else Random.nextLong(1_000_000_000)
        return (first until first + (fresh ?: if (chosen == null) fixed else 1)).also { println("Seeds $it") }.toList()
    }

    /** Passes on the URL of an empty database. */
    fun <T> withDatabase(use: (String) -> T): T {
        val binaries = System.getProperty("redislock.postgres").orEmpty()
        if (binaries.isEmpty()) return use("r2dbc:h2:mem:///${UUID.randomUUID()}")
        return PostgresServer().use { postgres ->
            postgres.start("-c max_connections=${2 * ObservedDatabase.MAX_SIZE + 10}")
            use(postgres.r2dbcUrl())
        }
    }

    /** The check may block, and returns null if the seed has passed. It leaves `boundedElastic()` to the programs. */
    fun findFailures(seeds: List<Long>, atOnce: Int = PROGRAMS_AT_ONCE, check: (Long) -> String?): List<String> {
        val threads = Schedulers.fromExecutorService(Executors.newCachedThreadPool())
        return Flux.fromIterable(seeds)
            .flatMap({ seed -> Mono.defer { Mono.justOrEmpty<String>(check(seed)) }.subscribeOn(threads) }, atOnce)
            .take(MAX_FAILURES).doFinally { threads.dispose() }.toIterable().toList()
    }
}
