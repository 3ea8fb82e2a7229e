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
 * Waits until replicas have a write, using Redis's WAIT. WAIT blocks its connection, so it is sent on a second one. But
 * WAIT covers only the writes of its own connection. A temporary marker key ({@link SameServerProofKey}) links the two
 * connections:
 * <pre>
 *   main connection      lock writes, SET marker
 *   second connection                             DEL marker, WAIT
 * </pre>
 * If DEL finds the marker, then DEL ran after the lock writes, on a server that has them. So every replica that
 * acknowledges the DEL has the lock writes too.
 */
public final class ReplicaAcknowledgmentAwaiter {

    /**
     * Identifies a group of writes that one WAIT can confirm: writes that were sent on the same socket and need the
     * same number of replicas. WAIT blocks its connection, so each group opens an extra connection just for WAIT. That
     * way, a WAIT for two replicas does not hold up a WAIT for one.
     */
    private record BatcherKey(SocketSession session, RequiredReplicas replicas) {
    }

    private final Connections connections;
    private final Map<BatcherKey, ReplicaWaitBatcher> batchers = new ConcurrentHashMap<>();

    public ReplicaAcknowledgmentAwaiter(Connections connections) {
        this.connections = connections;
    }

    /**
     * Waits until the required replicas have received a write, and emits the outcome. {@code answer} is the primary's
     * reply to that write. Implements {@link io.redislock.reactor.internal.store.LockStore#replicated}.
     */
    public Mono<ReplicaWaitOutcome> awaitReplicas(String key, Answer<?> answer, RequiredReplicas replicas,
            Duration timeout) {
        return answer.origin() instanceof SocketSession session
                ? Mono.create(sink -> batcherFor(new BatcherKey(session, replicas)).addWrite(key, timeout, sink))
                : Mono.just(ReplicaWaitOutcome.INTERRUPTED);
    }

    /**
     * Interrupts all current waits for replicas, and completes when the extra connections that send WAIT are closed.
     */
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
        // Each batcher confirms the writes of one socket, and opens an extra connection to send WAIT. Close the batcher
        // when that socket closes, or the extra connection would leak. Shutdown closes the socket too, so even a
        // batcher that is created during shutdown gets closed.
        group.session.whenEnded().subscribe(null, null, () -> {
            batchers.remove(group, created);
            // The socket has closed, but some of its writes may still be waiting for replicas. End those waits. To
            // confirm a write, the batcher must first SET a temporary key on the same socket, which is now impossible.
            // A new socket would not do, because it may lead to a server that lacks the write.
            created.close();
        });
        return created;
    }
}
