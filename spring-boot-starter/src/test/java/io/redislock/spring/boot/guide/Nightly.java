package io.redislock.spring.boot.guide;

import io.redislock.spring.boot.Locked;
import org.springframework.scheduling.annotation.Scheduled;
import reactor.core.publisher.Mono;

/** The guide's scheduled job. */
class Nightly {

    interface Billing {
        Mono<Void> invoiceAllDue();
    }

    private final Billing billing;

    Nightly(Billing billing) {
        this.billing = billing;
    }

    // snippet: guide-job
    @Scheduled(cron = "0 0 3 * * *", zone = "UTC")
    @Locked("'invoices'")
    public Mono<Void> invoices() {
        return billing.invoiceAllDue();
    }
    // end
}
