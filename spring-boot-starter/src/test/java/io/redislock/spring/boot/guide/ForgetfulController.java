package io.redislock.spring.boot.guide;

import io.redislock.spring.boot.Locked;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Mono;

/** The guide's payment, by an author who forgot {@code finishOnCancel}. */
@RestController
class ForgetfulController {

    private final OrderController.Payments payments;

    ForgetfulController(OrderController.Payments payments) {
        this.payments = payments;
    }

    @PostMapping("/forgetful/{id}/payment")
    @Locked(value = "'order:' + #id", waitAtMost = "0s")
    public Mono<String> pay(@PathVariable String id) {
        return payments.findReceipt(id).switchIfEmpty(Mono.defer(() -> payments.chargeAndSaveReceipt(id)));
    }
}
