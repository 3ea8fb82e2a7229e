package io.redislock.spring.boot.recipes;

import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import java.time.Duration;
import org.slf4j.LoggerFactory;
import org.springframework.context.SmartLifecycle;
import org.springframework.stereotype.Component;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

// snippet: leader-bean
@Component
class MessageRelay implements SmartLifecycle {

    interface Outbox {
        Mono<Void> sendBatch();
    }

    private final Flux<Long> relay;
    private volatile Disposable candidacy = Disposables.disposed();

    MessageRelay(ReactiveRedisLocks locks, Outbox outbox) {
        LockOptions leader = locks.defaults().name("leader");
        Mono<Void> batch = locks.withLock("outbox", leader.reentrant().finishOnCancel(), lock -> outbox.sendBatch())
                .doOnError(error -> LoggerFactory.getLogger(getClass()).error("Batch failed", error))
                .onErrorComplete();
        relay = locks.whileLeader("outbox", leader, term -> batch.then(Mono.delay(Duration.ofSeconds(1))).repeat());
    }

    @Override
    public void start() {
        candidacy = relay.subscribe();
    }

    @Override
    public void stop() {
        candidacy.dispose();
    }

    @Override
    public boolean isRunning() {
        return !candidacy.isDisposed();
    }
}
// end
