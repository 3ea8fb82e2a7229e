package bank

import org.springframework.web.bind.annotation.PostMapping
import org.springframework.web.bind.annotation.RequestParam
import org.springframework.web.bind.annotation.RestController

@RestController
class TransferController(private val accounts: Accounts) {
    @PostMapping("/transfers")
    suspend fun transfer(@RequestParam from: String, @RequestParam to: String, @RequestParam amount: Long) {
        accounts.transfer(from, to, amount)
    }
}
