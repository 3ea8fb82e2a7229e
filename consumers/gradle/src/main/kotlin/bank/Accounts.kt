package bank

import io.redislock.spring.boot.Locked
import org.springframework.stereotype.Service
import org.springframework.transaction.annotation.Transactional

@Service
class Accounts(private val ledger: Ledger) {
    @Locked("'account:' + #id")
    @Transactional
    suspend fun deposit(id: String, amount: Long) {
        ledger.add(id, amount)
    }

    @Locked(keys = ["'account:' + #from", "'account:' + #to"])
    @Transactional
    suspend fun transfer(from: String, to: String, amount: Long) {
        ledger.add(to, amount)
        ledger.add(from, -amount)
    }
}
