package io.redislock.spring.boot.recipes;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Step;
import org.springframework.context.ApplicationListener;
import org.springframework.context.event.ContextClosedEvent;
import reactor.core.Disposable;
import reactor.core.publisher.Mono;

/** The manual's leader without {@code @Leader}. It withdraws before the locks close. */
class PlainLeader implements ApplicationListener<ContextClosedEvent> {

    private final Step relay;
    private final Disposable subscription;

    PlainLeader(ReactiveRedisLocks locks, Step relay) {
        this.relay = relay;
        // snippet: plain-leader
        Disposable candidacy = locks.whileLeader("outbox", term -> relayMessages(term)).subscribe();
        // end
        subscription = candidacy;
    }

    @Override
    public void onApplicationEvent(ContextClosedEvent closing) {
        subscription.dispose();
    }

    private Mono<Void> relayMessages(RedisLock term) {
        return relay.run();
    }
}
