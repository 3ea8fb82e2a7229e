package shop

import java.util.concurrent.ConcurrentHashMap

/** Saves a receipt only once the bank has replied, so a payment that is cut off in between is charged again. */
class Orders(private val charge: suspend (id: String) -> String) {

    private val receipts = ConcurrentHashMap<String, String>()

    fun findReceipt(id: String): String? = receipts[id]

    suspend fun chargeAndSaveReceipt(id: String): String = charge(id).also { receipts[id] = it }
}
