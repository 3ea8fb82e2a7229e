package bank

import org.springframework.boot.autoconfigure.SpringBootApplication
import org.springframework.boot.runApplication

@SpringBootApplication
class Bank

fun main(args: Array<String>) {
    runApplication<Bank>(*args)
}
