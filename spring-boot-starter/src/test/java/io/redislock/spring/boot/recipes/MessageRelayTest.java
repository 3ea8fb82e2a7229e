package io.redislock.spring.boot.recipes;

import static io.redislock.testsupport.Await.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.spring.boot.Contexts;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.RedisServer;
import java.io.IOException;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.Lifecycle;
import reactor.core.publisher.Mono;

/** Runs a leader whose batches have {@code finishOnCancel} on a real Redis. */
@Tag("slow")
class MessageRelayTest {

    private final UUID prefix = UUID.randomUUID();

    @Test
    void shutdownFinishesTheBatchAndHandsOverWhileOtherWorkDrains() {
        withInstance(leader -> {
            CompletableFuture<Void> batch = leader.awaitBatch(1);
            CompletableFuture<String> receipt = new CompletableFuture<>();
            var payment = leader.locks.withLock("order:7", lock -> Mono.fromFuture(receipt)).toFuture();
            Await.until("the payment runs", () -> receipt.getNumberOfDependents() > 0);
            withInstance(successor -> {
                Await.until("the successor waits", () -> !successor.locks.inUse().waiting().isEmpty());

                var closed = CompletableFuture.runAsync(leader.context::close, task -> new Thread(task).start());
                Await.until("the locks close", () -> !((Lifecycle) leader.locks).isRunning());
                assertThat(successor.locks.query("outbox").block(PATIENCE)).isNotNull();
                assertThat(successor.batches).isEmpty();
                assertThat(batch).isNotDone();

                batch.complete(null);
                successor.awaitBatch(1);
                assertThat(closed).isNotDone();

                receipt.complete("paid");
                assertThat(payment).succeedsWithin(PATIENCE).isEqualTo("paid");
                assertThat(closed).succeedsWithin(PATIENCE);
                assertThat(leader.batches).hasSize(1);
            });
        });
    }

    @Test
    void failedBatchIsFollowedByANewTerm() {
        withInstance(leader -> {
            CompletableFuture<Void> batch = leader.awaitBatch(1);
            String owner = leader.locks.query("outbox").block(PATIENCE);

            batch.completeExceptionally(new IOException("The broker is down"));

            leader.awaitBatch(2);
            assertThat(leader.locks.query("outbox").block(PATIENCE)).isNotNull().isNotEqualTo(owner);
        });
    }

    @Test
    void lossCancelsTheBatchAndTheInstanceLeadsAgain() {
        withInstance(leader -> {
            CompletableFuture<Void> batch = leader.awaitBatch(1);

            leader.locks.query("outbox").flatMap(owner -> leader.locks.release("outbox", owner)).block(PATIENCE);

            leader.awaitBatch(2);
            assertThat(batch).isCancelled();
        });
    }

    @Test
    void flagFollowsTheTerm() {
        withInstance(leader -> {
            MessageRelay relay = leader.context.getBean(MessageRelay.class);
            leader.awaitBatch(1);
            assertThat(relay.isLeading()).isTrue();
            withInstance(successor -> {
                Await.until("the successor waits", () -> !successor.locks.inUse().waiting().isEmpty());
                assertThat(successor.context.getBean(MessageRelay.class).isLeading()).isFalse();

                leader.locks.query("outbox").flatMap(owner -> leader.locks.release("outbox", owner)).block(PATIENCE);

                successor.awaitBatch(1);
                assertThat(successor.context.getBean(MessageRelay.class).isLeading()).isTrue();
                Await.until("the old leader's flag is cleared", () -> !relay.isLeading());
            });
        });
    }

    private void withInstance(Consumer<Instance> test) {
        List<CompletableFuture<Void>> batches = new CopyOnWriteArrayList<>();
        MessageRelay.Outbox outbox = () -> {
            CompletableFuture<Void> batch = new CompletableFuture<>();
            batches.add(batch);
            return Mono.fromFuture(batch);
        };
        Contexts.withDefaultDrain(RedisServer.shared())
                .withPropertyValues("redislock.key-prefix=" + prefix)
                .withBean(MessageRelay.Outbox.class, () -> outbox)
                .withBean(MessageRelay.class)
                .run(context -> {
                    try {
                        test.accept(new Instance(context.getSourceApplicationContext(),
                                context.getBean(ReactiveRedisLocks.class), batches));
                    } finally {
                        batches.forEach(batch -> batch.complete(null));
                    }
                });
    }

    /** An application whose batches run until the test ends them. */
    private record Instance(ConfigurableApplicationContext context, ReactiveRedisLocks locks,
            List<CompletableFuture<Void>> batches) {

        CompletableFuture<Void> awaitBatch(int number) {
            Await.until("batch " + number + " begins", () -> batches.size() >= number);
            return batches.get(number - 1);
        }
    }
}
