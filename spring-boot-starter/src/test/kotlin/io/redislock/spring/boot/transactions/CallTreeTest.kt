package io.redislock.spring.boot.transactions

import io.lettuce.core.RedisClient
import io.redislock.LockOptions
import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.spring.boot.Contexts
import io.redislock.testsupport.Await
import io.redislock.testsupport.RedisServer
import java.util.UUID
import java.util.concurrent.TimeUnit
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.springframework.beans.factory.BeanFactory
import org.springframework.r2dbc.connection.R2dbcTransactionManager
import org.springframework.transaction.TransactionDefinition
import org.springframework.transaction.reactive.TransactionalOperator
import org.springframework.transaction.support.DefaultTransactionDefinition
import reactor.core.publisher.Mono

/**
 * Runs generated programs of locks and transactions on Spring's proxies, a pooled database and Redis. [CallTreeRun] has
 * the rules, and [CallTreeLimit] the arrangements that are left out. `CONTRIBUTING.md` shows how to run other seeds.
 */
internal class CallTreeTest {
    private val prefix = "${UUID.randomUUID()}:"

    @Test
    @org.junit.jupiter.api.Timeout(1, unit = TimeUnit.HOURS)
    fun everyTransactionIsAllOrNothing() {
        val seeds = GeneratedTests.chooseSeeds(FIXED_TREES)

        val failures = GeneratedTests.withDatabase { url ->
            ObservedDatabase(url, "written").use { database ->
                RedisClient.create(RedisServer.shared().uri()).use { redis ->
                    seeds.groupBy(Setup::of).flatMap { (setup, its) -> runAll(setup, its, database, redis) }
                }
            }
        }

        assertThat(failures).withFailMessage { failures.joinToString("\n", "Rules were broken:\n") }.isEmpty()
    }

    private fun runAll(setup: Setup, seeds: List<Long>, database: ObservedDatabase, redis: RedisClient): List<String> {
        val transactions = R2dbcTransactionManager(database)
        val operator = TransactionalOperator::class.java
        val savepoint = DefaultTransactionDefinition(TransactionDefinition.PROPAGATION_NESTED)
        var runner = Contexts.on(RedisServer.shared())
            .withPropertyValues("redislock.key-prefix=$prefix", *setup.properties)
            .withUserConfiguration(TransactionFixture.DefaultOrder::class.java)
            .withBean(R2dbcTransactionManager::class.java, { transactions })
            .withBean("OPERATOR", operator, { TransactionalOperator.create(transactions) })
            .withBean("NESTED_OPERATOR", operator, { TransactionalOperator.create(transactions, savepoint) })
            .withBean("NESTED", CallTreeMethods.Nested::class.java)
            .withBean("NONE", CallTreeMethods.WithoutTransaction::class.java)
            .withBean("REQUIRED", CallTreeMethods.Required::class.java)
            .withBean("REQUIRES_NEW", CallTreeMethods.RequiresNew::class.java)
        if (setup == Setup.OWN_LOCKS_BEAN) {
            val patient = LockOptions.defaults().commandTimeout(Await.PATIENCE)
            val locks = ReactiveRedisLocks.builder(redis).keyPrefix(prefix).defaults(patient)
            runner = runner.withBean(ReactiveRedisLocks::class.java, { locks.build() })
        }
        val failures = mutableListOf<String>()
        runner.run { beans ->
            failures += GeneratedTests.findFailures(seeds) { runOne(CallTreeGenerator.generate(it), beans, database) }
        }
        return failures
    }

    /** Returns the tree with the rules that it has broken, if there are any. */
    private fun runOne(tree: CallTree, beans: BeanFactory, database: ObservedDatabase): String? {
        val locks = beans.getBean(ReactiveRedisLocks::class.java)
        val run = CallTreeRun(tree, database) { key -> locks.holds().any { it.key() == key } }
        val interpreter = CallTreeInterpreter(run, beans)
        val announced = run.root.whenHeld().then(run.root.interrupt())
        val cancel = when (tree.mishap) {
            Mishap.NONE -> Mono.never()
            Mishap.CANCEL -> announced
            Mishap.LOST_LOCK -> announced.then(delete(locks, interpreter.keyOf(tree.root.lock!!))).then(Mono.never())
        }
        val call = interpreter.withReactor(tree.root, run.root)
            .doOnError(run::onRootFailure).onErrorComplete()
            .takeUntilOther(cancel)
            .contextWrite { it.put(ObservedDatabase.Borrowed::class.java, run.connections) }
            .toFuture()

        val violations = run.findViolations(call::isDone) { locks.query(it).block(Await.PATIENCE) != null }
        return if (violations.isEmpty()) null else violations.joinToString("\n", postfix = "\nin $tree")
    }

    private fun delete(locks: ReactiveRedisLocks, key: String) = locks.query(key).flatMap { locks.release(key, it) }

    private companion object {
        const val FIXED_TREES = 500
    }
}
