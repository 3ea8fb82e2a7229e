package io.redislock.spring.boot.recipes

import io.redislock.reactor.ReactiveRedisLocks
import io.redislock.reactor.withLockAndAwait
import org.springframework.stereotype.Service
import org.springframework.transaction.reactive.TransactionalOperator
import org.springframework.transaction.reactive.executeAndAwait

interface Balances {
    suspend fun find(id: String): Long

    suspend fun save(id: String, balance: Long)
}

// snippet: kotlin-transaction
@Service
class Deposits(
    private val locks: ReactiveRedisLocks,
    private val transactions: TransactionalOperator,
    private val balances: Balances, // your R2DBC repository
) {
    suspend fun deposit(id: String, amount: Long) {
        locks.withLockAndAwait("account:$id") {
            transactions.executeAndAwait { balances.save(id, balances.find(id) + amount) }
        }
    }
}
// end
