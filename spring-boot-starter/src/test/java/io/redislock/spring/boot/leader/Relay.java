package io.redislock.spring.boot.leader;

import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Leader;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** A leader that records its calls, terms and cancellations, and whose work a test can replace. */
class Relay implements Supplier<Flux<?>> {

    final AtomicInteger calls = new AtomicInteger();
    final AtomicInteger cancels = new AtomicInteger();
    final List<RedisLock> terms = new CopyOnWriteArrayList<>();
    volatile Supplier<Mono<?>> work = Mono::never;

    @Override
    @Leader("${relay.key:relay}")
    public Flux<?> get() {
        calls.incrementAndGet();
        return RedisLock.current().doOnNext(terms::add).thenMany(work.get()).doOnCancel(cancels::incrementAndGet);
    }
}
