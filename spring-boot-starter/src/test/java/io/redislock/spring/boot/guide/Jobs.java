package io.redislock.spring.boot.guide;

import static io.redislock.RedisLockException.busy;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Locked;
import java.time.Duration;
import java.time.LocalDate;
import java.time.ZoneOffset;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.stereotype.Component;
import reactor.core.publisher.Mono;

// snippet: guide-jobs
@Component
@EnableScheduling
class Jobs {

    interface Tasks {
        Mono<Void> sendInvoices();
        Mono<Void> importPrices();
        Mono<Void> cleanUp();
        int archiveWithJdbc(LocalDate day);
    }

    private final ReactiveRedisLocks locks;
    private final Tasks tasks;

    Jobs(ReactiveRedisLocks locks, Tasks tasks) {
        this.locks = locks;
        this.tasks = tasks;
    }

    // Cron: every night at three.
    @Scheduled(cron = "0 0 3 * * *", zone = "UTC")
    @Locked(value = "'invoices'", skipIfBusy = true, atLeast = "12h")
    public Mono<Void> invoices() {
        return tasks.sendInvoices();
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

    // Blocking work, every night at four.
    @Scheduled(cron = "0 0 4 * * *", zone = "UTC")
    public Mono<Integer> archive() {
        LockOptions once = locks.defaults().noWait().holdAtLeast(Duration.ofHours(12));
        return Mono.defer(() -> {
            LocalDate today = LocalDate.now(ZoneOffset.UTC);
            return locks.withLockCallable("archive", once, lock -> tasks.archiveWithJdbc(today));
        }).onErrorComplete(busy());
    }
}
// end
