package bank

import org.springframework.r2dbc.core.DatabaseClient
import org.springframework.r2dbc.core.await
import org.springframework.r2dbc.core.awaitOneOrNull
import org.springframework.stereotype.Component

@Component
class Ledger(private val database: DatabaseClient) {
    suspend fun balance(id: String): Long =
        database.sql("SELECT balance FROM account WHERE id = :id")
            .bind("id", id)
            .mapValue(Long::class.javaObjectType)
            .awaitOneOrNull() ?: 0

    /** Reads, then writes: without a lock, concurrent calls lose updates. */
    suspend fun add(id: String, amount: Long) {
        val updated = balance(id) + amount
        check(updated >= 0) { "Insufficient funds" }
        database.sql("MERGE INTO account VALUES (:id, :balance)").bind("id", id).bind("balance", updated).await()
    }
}
