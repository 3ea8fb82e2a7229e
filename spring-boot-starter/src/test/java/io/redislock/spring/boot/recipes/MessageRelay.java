package io.redislock.spring.boot.recipes;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Leader;
import java.time.Duration;
import org.springframework.stereotype.Component;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

@Component
class MessageRelay {

    interface Outbox {
        Mono<Void> sendBatch();
    }

    private final Mono<Void> batch;
    private volatile boolean leading;

    MessageRelay(ReactiveRedisLocks locks, Outbox outbox) {
        LockOptions finishing = locks.defaults().reentrant().finishOnCancel();
        batch = locks.withLock("outbox", finishing, lock -> outbox.sendBatch());
    }

    @Leader("outbox")
    Flux<Long> relay() {
        return batch.then(Mono.delay(Duration.ofSeconds(1))).repeat()
                .doFirst(() -> leading = true)
                .doFinally(signal -> leading = false);
    }

    boolean isLeading() {
        return leading;
    }
}
