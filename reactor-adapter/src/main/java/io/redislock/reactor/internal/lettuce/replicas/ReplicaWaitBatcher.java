package io.redislock.reactor.internal.lettuce.replicas;

import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.RedisException;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.SocketSession;
import io.redislock.reactor.internal.lettuce.replicas.WaitCommandConnection.WaitResult;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.store.ReplicaWaitOutcome;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.thread.AsyncLogger;
import io.redislock.reactor.internal.time.Deadline;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.MonoSink;

/**
 * Waits for replicas to acknowledge writes, one batch of writes at a time. One instance handles the writes that were
 * sent on one connection, the <i>main connection</i>, and that need the same number of replicas. Each write has its own
 * timeout.
 *
 * <p>WAIT blocks its connection, so this class sends it on a second connection. But WAIT covers only the writes of its
 * own connection. The second connection must therefore make a write of its own, after the batch:
 * <ol>
 * <li>The main connection sets a temporary key.
 * <li>The second connection deletes that key. If the key existed, both connections lead to the same server.
 * <li>The second connection sends WAIT. Replicas apply writes in order, so a replica that acknowledges the deletion
 *     also has the batch.
 * </ol>
 * Writes that arrive during these steps go into the next batch. Replicas could not acknowledge them before the current
 * batch anyway.
 *
 * <p>If a step fails, this class normally repeats all three. It gives up in these cases:
 * <ul>
 * <li>The main connection has closed or broken, even if it has reconnected since.
 * <li>The server rejects writes.
 * <li>The server has lost its Cluster slots.
 * </ul>
 * In each case the server may have lost the batch, so a successful WAIT would prove nothing. Each caller then gets
 * {@link ReplicaWaitOutcome#INTERRUPTED}, and must check the key that it wrote.
 *
 * <p>After an error that a retry cannot fix, such as an ACL denial of WAIT, all waiting callers get a
 * {@link StoreFailure}.
 */
final class ReplicaWaitBatcher {

    /**
     * The timeout of the first WAIT for a batch of writes; longer WAITs follow if needed. A WAIT reports the number of
     * acknowledging replicas only when it ends. The first is short so that this number is known in time for the error
     * message of a write that times out.
     */
    private static final Duration FIRST_WAIT_TIMEOUT = Duration.ofMillis(50);
    /**
     * The timeout of the second WAIT, which is sent if too few replicas acknowledged during the first. Each further
     * WAIT doubles the timeout, so that it eventually exceeds the replicas' lag.
     *
     * <p>Repeating a short WAIT would not be enough. Up to Redis 7.0, WAIT waits for the newest write of any client. On
     * a busy server, each repeat therefore starts over with a newer write, and may time out again.
     */
    private static final Duration SECOND_WAIT_TIMEOUT = Duration.ofSeconds(1);
    private static final long RETRY_DELAY_STEP_MILLIS = 50;
    private static final long MAX_RETRY_DELAY_MILLIS = 500;
    private static final String NO_REPLY_MESSAGE = "Redis has not answered WAIT";

    /** The logger. Its name differs from the class name and must not change, because operators filter logs by it. */
    private static final AsyncLogger LOG =
            AsyncLogger.of("io.redislock.reactor.internal.lettuce.replicas.Acknowledgements");

    private final Connections connections;
    private final SocketSession session;
    private final RequiredReplicas replicas;
    private final Deadlines timeouts = new Deadlines(TimeSource.SYSTEM);
    private final AtomicBoolean batchRunning = new AtomicBoolean();

    /** The writes that are waiting for replicas, oldest first. Guarded by this object's monitor. */
    private final Set<PendingWrite> pendingWrites = new LinkedHashSet<>();
    /** The connection for WAIT; {@code null} until the first batch opens it. Guarded by this object's monitor. */
    private @Nullable WaitCommandConnection connection;
    /** Whether this batcher has been closed. Guarded by this object's monitor. */
    private boolean closed;

    /**
     * The error message to use if a write times out while it waits for replicas. It is kept up to date, and says either
     * how many replicas have acknowledged so far or why the last check failed.
     */
    private volatile String timeoutMessage;
    private volatile boolean withoutReplica;

    ReplicaWaitBatcher(Connections connections, SocketSession session, RequiredReplicas replicas) {
        this.connections = connections;
        this.session = session;
        this.replicas = replicas;
        this.timeoutMessage = noAcknowledgmentMessage(NO_REPLY_MESSAGE);
    }

    private String noAcknowledgmentMessage(String reason) {
        return (replicas.allConnected() ? "no replica" : "only 0 of " + replicas.count() + " replicas")
                + " acknowledged the write: " + reason;
    }

    /**
     * Starts waiting for the replicas to acknowledge a write, and later signals the outcome to {@code sink}. The
     * primary must already have replied to the write, on the socket for which this batcher was created.
     */
    void addWrite(String key, Duration timeout, MonoSink<ReplicaWaitOutcome> sink) {
        PendingWrite write = new PendingWrite(key, sink);
        if (!tryEnqueue(write, timeout)) {
            sink.success(ReplicaWaitOutcome.INTERRUPTED);
            return;
        }
        sink.onCancel(write::tryRemove);
        if (!batchRunning.getAndSet(true)) {
            session.executeOnEventLoop(() -> sendMarkerAndAwaitReplicas(0, false));
        }
    }

    private synchronized boolean tryEnqueue(PendingWrite write, Duration timeout) {
        if (!closed) {
            // Set a timer that fails this write if the replicas have not acknowledged it within the timeout. The second
            // argument does not change when the timer fires. It only groups timeouts of similar length into one queue,
            // which is cheaper than scheduling each timer separately.
            timeouts.set(write, Duration.ofSeconds(timeout.toSeconds() + 1), timeout);
            pendingWrites.add(write);
        }
        return !closed;
    }

    private synchronized List<PendingWrite> nextBatch() {
        // Update batchRunning under the monitor, so that no write is added between the check for pending writes and the
        // update. Such a write would see batchRunning as true, and so not start a batch itself. This thread would not
        // start one either, because it has found no writes.
        batchRunning.set(!pendingWrites.isEmpty());
        return List.copyOf(pendingWrites);
    }

    private void sendMarkerAndAwaitReplicas(int failures, boolean redirected) {
        List<PendingWrite> batch = nextBatch();
        if (batch.isEmpty()) {
            return;
        }
        Predicate<String> isOnTheServer = key -> connections.to(key) == session.server();
        // To confirm a batch of lock writes with one WAIT, this method first writes a temporary key. Choose the lock in
        // whose Cluster slot that key normally goes. Writing to one slot may keep failing, for example during a
        // migration, which would hold up the whole batch. So move on to the next lock after every two failures.
        String lock = batch.get(failures / 2 % batch.size()).key;
        // Choose a name for the temporary key that is written before WAIT. The name normally hashes to the lock's
        // Cluster slot. If Redis redirected the previous try with such a name, that slot may be moving to another
        // server. In that case, choose a name in any slot that this server owns.
        SameServerProofKey marker = redirected ? SameServerProofKey.inAnySlotOfServer(lock, isOnTheServer)
                : SameServerProofKey.inSlotOfLock(lock, isOnTheServer);
        // Set a temporary Redis key, the marker, on the connection that has already sent the lock writes. Replicas
        // apply writes in order, so a replica that has the marker also has all those writes.
        Mono<Void> marked = Mono.defer(() -> marker.writeInSession(session))
                .onErrorMap(RedisCommandExecutionException.class, error -> mapMarkerError(error, redirected));
        Mono.defer(this::getOrOpenConnection)
                // The connection for WAIT may have failed because the server has become a replica. Try a write on the
                // main connection to find out: a replica replies READONLY.
                .onErrorResume(failure -> isAnyWaiting(batch), failure -> marked.then(Mono.error(failure)))
                .flatMap(waitConnection ->
                        marked.then(waitConnection.deleteMarkerAndAwaitReplicas(marker, FIRST_WAIT_TIMEOUT))
                        .flatMap(count -> awaitRemainingReplicas(waitConnection, batch, count, SECOND_WAIT_TIMEOUT)))
                .subscribe(count -> session.executeOnEventLoop(() -> completeBatchAndStartNext(batch, count)),
                        failure -> retryBatchOrEndWaits(failure, failures, redirected));
    }

    /**
     * Repeats WAIT until enough replicas have acknowledged the batch or none of its writes is waiting any more, and
     * emits the last result.
     */
    private Mono<WaitResult> awaitRemainingReplicas(WaitCommandConnection waitConnection, List<PendingWrite> batch,
            WaitResult count, Duration waitTimeout) {
        timeoutMessage = count.acknowledged() >= count.required() ? noAcknowledgmentMessage(NO_REPLY_MESSAGE)
                : "only " + count.acknowledged()
                + " of " + count.required() + " replicas acknowledged the write in time";
        if (count.hasEnoughReplicas() || !isAnyWaiting(batch)) {
            return Mono.just(count);
        }
        return count.stale() ? waitConnection.awaitReplicas(FIRST_WAIT_TIMEOUT)
                .flatMap(later -> awaitRemainingReplicas(waitConnection, batch, later, waitTimeout))
                : waitConnection.awaitReplicas(waitTimeout).flatMap(later ->
                        awaitRemainingReplicas(waitConnection, batch, later, waitTimeout.multipliedBy(2)));
    }

    private synchronized boolean isAnyWaiting(List<PendingWrite> batch) {
        return batch.stream().anyMatch(pendingWrites::contains);
    }

    private void completeBatchAndStartNext(List<PendingWrite> batch, WaitResult count) {
        List<PendingWrite> succeeded = count.hasEnoughReplicas()
                ? batch.stream().filter(PendingWrite::tryRemove).toList() : List.of();
        boolean noReplica = count.required() == 0;
        if (noReplica && !withoutReplica) {
            LOG.warn("No replica is connected to the primary. Locks with connectedReplicas() go on without one, and "
                    + "a failover would lose them");
        } else if (!noReplica && withoutReplica) {
            LOG.info("A replica is connected to the primary again");
        }
        withoutReplica = noReplica;
        sendMarkerAndAwaitReplicas(0, false);
        ReplicaWaitOutcome outcome = noReplica ? ReplicaWaitOutcome.NO_REPLICA : ReplicaWaitOutcome.ACKNOWLEDGED;
        succeeded.forEach(write -> Steps.run(() -> write.sink.success(outcome)));
    }

    private Throwable mapMarkerError(RedisCommandExecutionException error, boolean inAnySlot) {
        String reply = String.valueOf(error.getMessage());
        RedisErrorKind kind = RedisErrorKind.of(reply);
        boolean denied = kind == RedisErrorKind.DENIED;
        if (kind.isRedirection() || kind.isServerNotWritable() || kind == RedisErrorKind.BUSY || denied && inAnySlot) {
            return error;
        }
        return StoreFailure.outcomeUnknown(noAcknowledgmentMessage("Redis answered " + reply
                + (denied ? ". The key pattern must end in *: see ACL SETUSER" : "")), null);
    }

    private void retryBatchOrEndWaits(Throwable failure, int failures, boolean redirected) {
        if (failure instanceof StoreFailure) {
            completeAllWrites(sink -> sink.error(failure));
            scheduleWithBackoff(failures, () -> sendMarkerAndAwaitReplicas(0, false));
            return;
        }
        timeoutMessage = noAcknowledgmentMessage(Objects.toString(failure.getMessage(), failure.toString()));
        RedisErrorKind kind = failure instanceof RedisCommandExecutionException ? RedisErrorKind.of(failure)
                : RedisErrorKind.OTHER;
        if (kind.isServerNotWritable() || redirected && kind == RedisErrorKind.MOVED) {
            // The server is no longer the writable primary for these keys, and may lose the writes. So end the waits
            // instead of retrying. Even if the server becomes primary again, a successful retry would not prove that
            // the writes survived.
            scheduleWithBackoff(failures + 2, () -> {
                completeAllWrites(sink -> sink.success(ReplicaWaitOutcome.INTERRUPTED));
                sendMarkerAndAwaitReplicas(0, false);
            });
        } else {
            scheduleWithBackoff(failures,
                    () -> sendMarkerAndAwaitReplicas(failures + 1, !redirected && kind.isRedirection()));
        }
    }

    private static void scheduleWithBackoff(int delaySteps, Runnable task) {
        TimeSource.SYSTEM.schedule(task,
                Duration.ofMillis(Math.min(delaySteps * RETRY_DELAY_STEP_MILLIS, MAX_RETRY_DELAY_MILLIS)));
    }

    private synchronized Mono<WaitCommandConnection> getOrOpenConnection() {
        return connection != null && connection.isOpen() ? Mono.just(connection)
                : connections.openBeside(session.server()).doFirst(session.server().outbox()::checkOtherLoops).timed()
                        .map(opened ->
                                adoptConnection(new WaitCommandConnection(opened.get(), replicas, opened.elapsed())));
    }

    private WaitCommandConnection adoptConnection(WaitCommandConnection opened) {
        synchronized (this) {
            if (!closed) {
                connection = opened;
                return opened;
            }
        }
        opened.close();
        throw new RedisException("the connection to Redis was lost");
    }

    private void completeAllWrites(Consumer<MonoSink<ReplicaWaitOutcome>> signal) {
        List<PendingWrite> all;
        synchronized (this) {
            all = List.copyOf(pendingWrites);
        }
        all.forEach(write -> write.completeIfPending(signal));
    }

    /**
     * Interrupts all waits at once, and returns a {@code Mono} that completes when the connection for WAIT is closed.
     */
    Mono<Void> close() {
        WaitCommandConnection last;
        synchronized (this) {
            closed = true;
            last = connection;
        }
        completeAllWrites(sink -> sink.success(ReplicaWaitOutcome.INTERRUPTED));
        timeouts.close();
        return last == null ? Mono.empty() : last.close();
    }

    private final class PendingWrite extends Deadline {

        private final String key;
        private final MonoSink<ReplicaWaitOutcome> sink;

        PendingWrite(String key, MonoSink<ReplicaWaitOutcome> sink) {
            this.key = key;
            this.sink = sink;
        }

        /** Removes this write from the pending writes and cancels its timeout. Returns whether it was still pending. */
        boolean tryRemove() {
            unset();
            synchronized (ReplicaWaitBatcher.this) {
                return pendingWrites.remove(this);
            }
        }

        void completeIfPending(Consumer<MonoSink<ReplicaWaitOutcome>> signal) {
            if (tryRemove()) {
                Steps.run(() -> signal.accept(sink));
            }
        }

        @Override
        protected void due() {
            completeIfPending(late -> late.error(StoreFailure.outcomeUnknown(timeoutMessage, null)));
        }
    }
}
