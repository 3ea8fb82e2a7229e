package io.redislock.spring.boot;

import io.redislock.reactor.RedisLock;
import org.springframework.stereotype.Service;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import reactor.core.publisher.Mono;

/** The code on the page about Spring. */
@Service
class LockedPayments {

    private final Bank bank;

    LockedPayments(Bank bank) {
        this.bank = bank;
    }

    // snippet: locked
    @PostMapping("/orders/{orderId}/charge")
    @Locked("'order:' + #orderId")
    Mono<String> charge(@PathVariable String orderId) {
        return bank.charge(orderId);
    }
    // end

    // snippet: locked-fenced
    @Locked(value = "'order:' + #orderId", fenced = true)
    Mono<Long> token(String orderId) {
        return RedisLock.current().map(lock -> lock.fencingToken().orElseThrow());
    }
    // end
}
