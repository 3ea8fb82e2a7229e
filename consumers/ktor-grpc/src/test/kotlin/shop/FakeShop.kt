package shop

import java.util.UUID
import java.util.concurrent.ConcurrentHashMap

class FakeShop(private val bank: suspend (order: UUID, key: String) -> String = { _, _ -> "receipt" }) : Shop {

    private val receipts = ConcurrentHashMap<UUID, String>()

    override suspend fun findReceipt(order: UUID): String? = receipts[order]

    override suspend fun charge(order: UUID, idempotencyKey: String): String = bank(order, idempotencyKey)

    override suspend fun saveReceipt(order: UUID, receipt: String) = receipts.set(order, receipt)

    override suspend fun sendInvoices() = Unit

    override suspend fun relayBatch() = Unit
}
