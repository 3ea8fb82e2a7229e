package io.redislock.spring.boot.recipes;

import io.redislock.spring.boot.Contexts;
import io.redislock.test.InMemoryLocks;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.test.scheduler.VirtualTimeScheduler;

import static org.assertj.core.api.Assertions.assertThat;

/** Runs the manual's relay in memory and in virtual time. */
class LeaderRecipesTest {

    private final InMemoryLocks locks = new InMemoryLocks();
    private final ApplicationContextRunner runner = Contexts.runner().withPropertyValues("redislock.in-memory=true")
            .withBean(InMemoryLocks.class, () -> locks);

    @AfterEach
    void restoreTime() {
        VirtualTimeScheduler.reset();
    }

    @Test
    void relayLosesNoChangeToAFailureAHangOrARestart() {
        VirtualTimeScheduler time = VirtualTimeScheduler.getOrSet();
        UnreliableFeed feed = new UnreliableFeed();

        runner.withBean(ChangeRelay.class, () -> new ChangeRelay(locks, feed)).run(context -> {
            time.advanceTimeBy(Duration.ofSeconds(20));
            context.stop();
            context.start();
            time.advanceTimeBy(Duration.ofSeconds(20));
        });

        assertThat(feed.sent).containsExactly(1L, 2L, 2L, 3L, 3L, 4L, 4L, 5L);
    }

    /** The first try fails for the second change, and hangs for the third and the fourth. */
    private static final class UnreliableFeed implements ChangeRelay.Feed {

        private final List<Long> sent = new CopyOnWriteArrayList<>();
        private volatile long checkpoint;

        @Override
        public Mono<Long> loadCheckpoint() {
            return Mono.just(checkpoint);
        }

        @Override
        public Flux<ChangeRelay.Change> changesAfter(long position) {
            return Flux.range(1, 5).skip(position).map(next -> new ChangeRelay.Change(next, ""))
                    .concatWith(Flux.never());
        }

        @Override
        public Mono<Void> publish(ChangeRelay.Change change) {
            boolean works = sent.contains(change.position()) || change.position() % 4 == 1;
            sent.add(change.position());
            return works ? Mono.empty() : change.position() == 2 ? Mono.error(new IOException("down")) : Mono.never();
        }

        @Override
        public Mono<Void> saveCheckpoint(long position) {
            checkpoint = position;
            return Mono.empty();
        }
    }
}
