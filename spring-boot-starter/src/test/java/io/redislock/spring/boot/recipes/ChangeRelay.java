package io.redislock.spring.boot.recipes;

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

    private final Feed feed;

    ChangeRelay(Feed feed) {
        this.feed = feed;
    }

    @Leader("relay")
    Flux<Void> relay() {
        return feed.loadCheckpoint().timeout(Duration.ofSeconds(10))
                .flatMapMany(feed::changesAfter)
                .concatMap(change -> feed.publish(change)
                        .then(Mono.defer(() -> feed.saveCheckpoint(change.position())))
                        .timeout(Duration.ofSeconds(10)));
    }
}
// end
