package io.redislock.reactor.internal.queue;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.internal.lease.LeaseClock;
import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.ProcessQueueStore;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.support.VirtualTime;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.test.scheduler.VirtualTimeScheduler;
import reactor.util.context.ContextView;

/** Nodes that join and leave at random, on keys in memory whose replies and notifications come late. */
class ProcessQueueNodePropertyTest implements ProcessQueueStore {

    private final Map<String, String> keys = new HashMap<>();
    private final List<Runnable> underWay = new ArrayList<>();
    private final List<ProcessQueueNode> waiting = new ArrayList<>();
    private final VirtualTimeScheduler time = VirtualTime.install();

    @AfterEach
    void reset() {
        VirtualTimeScheduler.reset();
    }

    @Test
    void exactlyTheEarliestBecomesFirst() {
        Random random = new Random(1);
        TimeSource virtual = TimeSource.of(LeaseClock.system());
        ShutdownPhaseTracker shutdown = new ShutdownPhaseTracker(virtual, true);
        CrossProcessQueueManager queues = new CrossProcessQueueManager(null, shutdown, virtual);
        for (int step = 0; step < 20_000; step++) {
            int event = random.nextInt(12);
            if (event == 0 && waiting.size() < 8) {
                ProcessQueueNode node = new ProcessQueueNode(queues, this, "k", "p" + step, () -> { }, () -> { },
                        shutdown.delayClose());
                waiting.add(node);
                node.joinQueue();
            } else if (event == 1 && !waiting.isEmpty()) {
                waiting.remove(random.nextInt(waiting.size())).leaveQueue();
            } else if (!underWay.isEmpty()) {
                underWay.remove(random.nextInt(underWay.size())).run();
            }

            assertThat(waiting.stream().skip(1)).noneMatch(node -> node.state() == ProcessQueueNode.State.FIRST);
            if (step % 100 == 0) {
                deliverAll();
                time.advanceTimeBy(Duration.ofMillis(100));
                deliverAll();
                assertThat(waiting.stream().limit(1)).allMatch(node -> node.state() == ProcessQueueNode.State.FIRST);
            }
        }
    }

    private void deliverAll() {
        while (!underWay.isEmpty()) {
            underWay.remove(0).run();
        }
    }

    @Override
    public ProcessQueueStore withContext(ContextView context) {
        return this;
    }

    @Override
    public Mono<Answer<Optional<String>>> getAndSet(String key, String value) {
        underWay.add(() -> waiting.forEach(ProcessQueueNode::rereadPredecessorUnlessThrottled));
        return late(keys.put(key, value));
    }

    @Override
    public Mono<Answer<Optional<String>>> readAndWatchNode(String key) {
        return late(keys.get(key));
    }

    @Override
    public Mono<?> setAndNotify(String key, String value) {
        return getAndSet(key, value);
    }

    @Override
    public Mono<Boolean> renewIfExists(String key) {
        return Mono.empty();
    }

    @Override
    public Mono<?> compareAndSet(String key, String expected, String value) {
        return Mono.just(keys.replace(key, expected, value));
    }

    private Mono<Answer<Optional<String>>> late(String reply) {
        return Mono.create(sink -> underWay.add(() -> sink.success(new Answer<>(Optional.ofNullable(reply), false))));
    }
}
