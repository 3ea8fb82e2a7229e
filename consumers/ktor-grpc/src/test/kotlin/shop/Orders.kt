package shop

import java.util.UUID

/** Saves a receipt only once the bank has replied, so a payment that is cut off in between is charged again. */
class Orders(private val shop: Shop) {

    suspend fun findReceipt(id: UUID): String? = shop.findReceipt(id)

    suspend fun chargeAndSaveReceipt(id: UUID): String = shop.charge(id, "$id").also { shop.saveReceipt(id, it) }
}
