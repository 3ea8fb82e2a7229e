package io.redislock.spring.boot.recipes;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Leader;
import java.time.Duration;
import org.springframework.stereotype.Component;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

// snippet: leader-checkpoint
@Component
class ChangeRelay {

    record Change(long position, String payload) {
    }

    interface Feed {
        Mono<Long> loadCheckpoint(); // from a database that all instances share; 0 at first
        Flux<Change> changesAfter(long position);
        Mono<Void> publish(Change change);
        Mono<Void> saveCheckpoint(long position);
    }

    private final ReactiveRedisLocks locks;
    private final Feed feed;

    ChangeRelay(ReactiveRedisLocks locks, Feed feed) {
        this.locks = locks;
        this.feed = feed;
    }

    @Leader("relay")
    Flux<Void> relay() {
        var finishing = locks.defaults().reentrant().finishOnCancel();
        return feed.loadCheckpoint().timeout(Duration.ofSeconds(10))
                .flatMapMany(feed::changesAfter)
                .concatMap(change -> locks.withLock("relay", finishing, lock -> feed.publish(change)
                        .then(Mono.defer(() -> feed.saveCheckpoint(change.position())))
                        .timeout(Duration.ofSeconds(15))));
    }
}
// end
