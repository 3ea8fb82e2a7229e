package io.redislock.reactor.internal.lettuce.replicas;

import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.SocketSession;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.ReplicaWaitOutcome;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * Passes each write to the {@link ReplicaWaitBatcher} for its session and its required replicas. Each batcher has its
 * own WAIT connection, so that a WAIT for two replicas does not hold up a WAIT for one.
 */
public final class ReplicaAcknowledgmentAwaiter {

    private record BatcherKey(SocketSession session, RequiredReplicas replicas) {
    }

    private final Connections connections;
    private final Map<BatcherKey, ReplicaWaitBatcher> batchers = new ConcurrentHashMap<>();

    public ReplicaAcknowledgmentAwaiter(Connections connections) {
        this.connections = connections;
    }

    /** Implements {@link io.redislock.reactor.internal.store.LockStore#replicated}. */
    public Mono<ReplicaWaitOutcome> awaitReplicas(String key, Answer<?> answer, RequiredReplicas replicas,
            Duration timeout) {
        return answer.origin() instanceof SocketSession session
                ? Mono.create(sink -> batcherFor(new BatcherKey(session, replicas)).addWrite(key, timeout, sink))
                : Mono.just(ReplicaWaitOutcome.INTERRUPTED);
    }

    /** Interrupts all current waits, and completes when the WAIT connections are closed. */
    public Mono<Void> close() {
        return Flux.fromIterable(batchers.values()).flatMap(ReplicaWaitBatcher::close).then();
    }

    private ReplicaWaitBatcher batcherFor(BatcherKey group) {
        ReplicaWaitBatcher existing = batchers.get(group);
        if (existing != null) {
            return existing;
        }
        ReplicaWaitBatcher created = batchers.computeIfAbsent(group,
                absent -> new ReplicaWaitBatcher(connections, group.session, group.replicas));
        // The batcher must end with its session, or its WAIT connection would leak. Shutdown ends the session too, so
        // even a batcher that is created during shutdown gets closed.
        group.session.whenEnded().subscribe(null, null, () -> {
            batchers.remove(group, created);
            // The pending writes can no longer be confirmed: a new session may lead to a server that lacks them.
            created.close();
        });
        return created;
    }
}
