package io.redislock.spring.boot.guide;

import io.redislock.spring.boot.Locked;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Mono;

// snippet: guide-endpoint
@RestController
class OrderController {

    interface Payments {
        Mono<String> findReceipt(String orderId); // empty if unpaid
        Mono<String> chargeAndSaveReceipt(String orderId); // gives the provider the ID as its idempotency key
    }

    private final Payments payments;

    OrderController(Payments payments) {
        this.payments = payments;
    }

    @PostMapping("/orders/{id}/payment")
    @Locked(value = "'order:' + #id", waitAtMost = "0s")
    public Mono<String> pay(@PathVariable String id) {
        return payments.findReceipt(id)
                .switchIfEmpty(Mono.defer(() -> payments.chargeAndSaveReceipt(id)));
    }
}
// end
