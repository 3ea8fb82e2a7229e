package io.redislock.spring.boot.guide;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Locked;
import java.time.LocalDate;
import java.time.ZoneOffset;
import org.springframework.context.event.ContextClosedEvent;
import org.springframework.context.event.EventListener;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.stereotype.Component;
import org.springframework.util.Assert;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

// snippet: guide-jobs
@Component
@EnableScheduling
class Jobs {

    interface Tasks {
        Flux<String> customersToInvoice();
        Mono<Void> invoiceIfDue(String customer);
        Mono<Void> importPrices();
        Mono<Void> cleanUp();
        Mono<Void> sendOutboxBatch();
        int archiveWithJdbc(LocalDate day);
    }

    private final ReactiveRedisLocks locks;
    private final Tasks tasks;
    private volatile boolean closing;

    Jobs(ReactiveRedisLocks locks, Tasks tasks) {
        this.locks = locks;
        this.tasks = tasks;
    }

    // A batch: eight customers at a time.
    @Scheduled(cron = "0 0 3 * * *", zone = "UTC")
    @Locked("'invoices'")
    public Mono<Void> invoices() {
        return tasks.customersToInvoice()
                .doOnNext(id -> Assert.state(!closing, "Closing"))
                .flatMapDelayError(id -> locks.withLock("customer:" + id, lock -> {
                    Assert.state(!closing, "Closing"); // it may have waited
                    return tasks.invoiceIfDue(id);
                }), 8, 1)
                .then();
    }

    @EventListener(ContextClosedEvent.class)
    public void onClose() {
        closing = true;
    }

    // Fixed rate: five minutes from one start to the next.
    @Scheduled(fixedDelay = 1000)
    @Locked(value = "'prices'", skipIfBusy = true, atLeast = "5m")
    public Mono<Void> prices() {
        return tasks.importPrices();
    }

    // Fixed delay: five minutes from the end of one run to the next start.
    @Scheduled(fixedDelay = 1000)
    @Locked(value = "'cleanup'", skipIfBusy = true, holdAfter = "5m")
    public Mono<Void> cleanup() {
        return tasks.cleanUp();
    }

    // An outbox or a poller: any one instance takes the next batch.
    @Scheduled(fixedDelay = 1000)
    @Locked(value = "'outbox'", skipIfBusy = true)
    public Mono<Void> outbox() {
        return tasks.sendOutboxBatch();
    }

    // Blocking work, on the job's own key.
    @Scheduled(cron = "0 0 4 * * *", zone = "UTC")
    @Locked("'archive'")
    public Mono<Integer> archive() {
        var inside = locks.defaults().reentrant();
        return locks.withLockCallable("archive", inside, lock -> tasks.archiveWithJdbc(LocalDate.now(ZoneOffset.UTC)));
    }
}
// end
