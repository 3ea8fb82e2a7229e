package bank

import io.redislock.LockOptions
import io.redislock.test.InMemoryLocks
import java.time.Duration
import org.junit.jupiter.api.Test
import org.springframework.beans.factory.annotation.Autowired
import org.springframework.boot.test.context.TestConfiguration
import org.springframework.boot.webflux.test.autoconfigure.WebFluxTest
import org.springframework.context.annotation.Bean
import org.springframework.context.annotation.Import
import org.springframework.test.context.bean.override.mockito.MockitoBean
import org.springframework.test.web.reactive.server.WebTestClient

@WebFluxTest(TransferController::class)
@Import(Accounts::class)
@MockitoBean(types = [Ledger::class])
class TransferControllerTest {
    @TestConfiguration
    class Locks {
        @Bean
        fun locks() = InMemoryLocks(LockOptions.defaults().noWait().commandTimeout(Duration.ofMinutes(1)))
    }

    @Test
    fun transferToABusyAccountIsAConflict(@Autowired locks: InMemoryLocks, @Autowired client: WebTestClient) {
        val patient = client.mutate().responseTimeout(Duration.ofMinutes(1)).build()

        locks.makeBusy("account:b")
        patient.post().uri("/transfers?from=a&to=b&amount=1").exchange().expectStatus().isEqualTo(409)

        locks.makeFree("account:b")
        patient.post().uri("/transfers?from=a&to=b&amount=1").exchange().expectStatus().isOk()
    }
}
