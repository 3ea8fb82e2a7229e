package shop

import java.util.UUID

// snippet: ktor-shop
interface Shop {
    suspend fun findReceipt(order: UUID): String?
    suspend fun charge(order: UUID, idempotencyKey: String): String
    suspend fun saveReceipt(order: UUID, receipt: String)
    suspend fun sendInvoices()
    suspend fun relayBatch()
}
// end
