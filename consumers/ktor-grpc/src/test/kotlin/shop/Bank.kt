package shop

import java.util.concurrent.atomic.AtomicInteger
import kotlinx.coroutines.CompletableDeferred

/** Charges at once, but withholds its reply to the first charge until the test completes [firstReply]. */
class Bank : PaymentsCoroutineImplBase() {

    val charges = AtomicInteger()
    val firstReply = CompletableDeferred<Unit>()

    suspend fun charge(): String {
        val number = charges.incrementAndGet()
        if (number == 1) firstReply.await()
        return "receipt $number"
    }

    override suspend fun pay(request: PayRequest): PayReply = payReply { receipt = charge() }
}
