package io.redislock.reactor.internal.lettuce.replicas;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.RedisException;
import io.redislock.internal.protocol.RequiredReplicas;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.SocketSession;
import io.redislock.reactor.internal.lettuce.replicas.WaitCommandConnection.WaitResult;
import io.redislock.reactor.internal.lettuce.socket.ConnectFailures;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.store.ReplicaWaitOutcome;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.thread.LibraryThreads;
import io.redislock.reactor.internal.time.Deadline;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.MonoSink;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/**
 * Waits for replicas to acknowledge the writes of one session, one batch at a time. Each write has its own timeout.
 *
 * <p>A batch takes three steps: set the marker, delete it, and WAIT. Writes that arrive meanwhile go into the next
 * batch. Replicas could not acknowledge them before the current batch anyway.
 *
 * <p>If a step fails, all three are normally repeated. But if the session has ended, or the server rejects writes or
 * has lost its Cluster slots, the batch may be lost. A successful WAIT would then prove nothing, even if the server
 * became the primary again, so the waits end with {@link ReplicaWaitOutcome#INTERRUPTED}. After an error that a retry
 * cannot fix, such as a denial of WAIT, they all fail with a {@link StoreFailure}.
 *
 * <p>The writes of a batch are signalled in turn, and the work of one may block the event loop. So an acknowledged
 * write stays pending until its turn. If its timeout or the end of the session comes first, it succeeds on an overflow
 * thread, where its own work may block too.
 */
final class ReplicaWaitBatcher {

    /**
     * A WAIT reports how many replicas have acknowledged only when it ends. The first is short, so that this number is
     * known in time for the error message of a write that times out.
     */
    private static final Duration FIRST_WAIT_TIMEOUT = Duration.ofMillis(50);
    /**
     * Each further WAIT doubles this timeout, so that it eventually exceeds the replicas' lag. Repeating a short WAIT
     * would not do: up to Redis 7.0, WAIT waits for the newest write of any client, so on a busy server each repeat
     * starts over.
     */
    private static final Duration SECOND_WAIT_TIMEOUT = Duration.ofSeconds(1);
    private static final long RETRY_DELAY_STEP_MILLIS = 50;
    private static final long MAX_RETRY_DELAY_MILLIS = 500;
    private static final String NO_REPLY_MESSAGE = "Redis has not answered WAIT";

    private final Connections connections;
    private final SocketSession session;
    private final RequiredReplicas replicas;
    private final Deadlines timeouts = new Deadlines(TimeSource.SYSTEM);
    private final AtomicBoolean batchRunning = new AtomicBoolean();

    @GuardedBy("this")
    private final Set<PendingWrite> pendingWrites = new LinkedHashSet<>();
    @GuardedBy("this")
    private @Nullable WaitCommandConnection connection;
    @GuardedBy("this")
    private boolean closed;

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

    /** The primary must already have replied to the write, in this batcher's session. */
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
            // The second argument only groups similar timeouts into one queue, which is cheaper than a timer each.
            timeouts.set(write, Duration.ofSeconds(timeout.toSeconds() + 1), timeout);
            pendingWrites.add(write);
        }
        return !closed;
    }

    private synchronized List<PendingWrite> nextBatch() {
        // The flag is updated under the monitor. A write that was added between the check and the update would
        // otherwise see a running batch, and no thread would start the next one.
        List<PendingWrite> batch = pendingWrites.stream().filter(write -> write.acknowledgement == null).toList();
        batchRunning.set(!batch.isEmpty());
        return batch;
    }

    private void sendMarkerAndAwaitReplicas(int failures, boolean redirected) {
        List<PendingWrite> batch = nextBatch();
        if (batch.isEmpty()) {
            return;
        }
        Predicate<String> isOnTheServer = key -> connections.to(key) == session.server();
        // Writing the marker to one Cluster slot may keep failing, for example during a migration, which would hold up
        // the whole batch. So move on to the next lock's slot after every two failures.
        String lock = batch.get(failures / 2 % batch.size()).key;
        MarkerKey marker = redirected ? MarkerKey.inAnySlotOfServer(lock, isOnTheServer)
                : MarkerKey.inSlotOfLock(lock, isOnTheServer);
        Mono<Void> marked = Mono.defer(() -> marker.writeInSession(session))
                .onErrorMap(RedisCommandExecutionException.class, error -> mapMarkerError(error, redirected));
        Mono.defer(this::getOrOpenConnection)
                // Connecting may have failed because the server has become a replica. Writing the marker on the main
                // connection reveals that, by READONLY.
                .onErrorResume(failure -> isAnyWaiting(batch), failure -> marked.then(Mono.error(failure)))
                .flatMap(waitConnection ->
                        marked.then(waitConnection.deleteMarkerAndAwaitReplicas(marker, FIRST_WAIT_TIMEOUT))
                        .flatMap(count -> awaitRemainingReplicas(waitConnection, batch, count, SECOND_WAIT_TIMEOUT)))
                .subscribe(count -> session.executeOnEventLoop(() -> completeBatchAndStartNext(batch, count)),
                        failure -> retryBatchOrEndWaits(failure, failures, redirected));
    }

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
        return !Collections.disjoint(pendingWrites, batch);
    }

    private void completeBatchAndStartNext(List<PendingWrite> batch, WaitResult count) {
        List<PendingWrite> succeeded = count.hasEnoughReplicas() ? batch : List.of();
        boolean noReplica = count.required() == 0;
        if (noReplica && !withoutReplica) {
            LOG.warn("No replica is connected to the primary. Locks with connectedReplicas() go on without one, and "
                    + "a failover would lose them");
        } else if (!noReplica && withoutReplica) {
            LOG.info("A replica is connected to the primary again");
        }
        withoutReplica = noReplica;
        ReplicaWaitOutcome outcome = noReplica ? ReplicaWaitOutcome.NO_REPLICA : ReplicaWaitOutcome.ACKNOWLEDGED;
        succeeded.forEach(write -> write.acknowledgement = outcome);
        sendMarkerAndAwaitReplicas(0, false);
        for (PendingWrite write : succeeded) {
            if (write.tryRemove()) {
                write.succeed(outcome);
            }
        }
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
        timeoutMessage = noAcknowledgmentMessage(ConnectFailures.describe(failure));
        RedisErrorKind kind = failure instanceof RedisCommandExecutionException ? RedisErrorKind.of(failure)
                : RedisErrorKind.OTHER;
        if (kind.isServerNotWritable() || redirected && kind == RedisErrorKind.MOVED) {
            // The server is no longer the writable primary for these keys.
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
        if (connection != null && connection.isOpen()) {
            return Mono.just(connection);
        }
        Mono<WaitCommandConnection> adopted = connections.openBeside(session.server())
                .doFirst(session.server().outbox()::checkOtherLoops)
                .map(opened -> adoptConnection(new WaitCommandConnection(opened.get(), replicas, opened.elapsed())));
        // The end of the session stops the attempts. It also closes a connection that this race drops.
        return Mono.firstWithSignal(session.whenEnded().then(Mono.empty()), adopted);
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

    /** Interrupts all waits at once, without waiting for a subscriber. */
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
        private volatile @Nullable ReplicaWaitOutcome acknowledgement;

        PendingWrite(String key, MonoSink<ReplicaWaitOutcome> sink) {
            this.key = key;
            this.sink = sink;
        }

        boolean tryRemove() {
            unset();
            synchronized (ReplicaWaitBatcher.this) {
                return pendingWrites.remove(this);
            }
        }

        void succeed(ReplicaWaitOutcome outcome) {
            Steps.run(() -> sink.success(outcome));
        }

        void completeIfPending(Consumer<MonoSink<ReplicaWaitOutcome>> unlessAcknowledged) {
            if (!tryRemove()) {
                return;
            }
            ReplicaWaitOutcome known = acknowledgement;
            if (known == null) {
                Steps.run(() -> unlessAcknowledged.accept(sink));
            } else {
                LibraryThreads.runInPlaceOfEventLoop(() -> succeed(known));
            }
        }

        @Override
        protected void due() {
            completeIfPending(late -> late.error(StoreFailure.outcomeUnknown(timeoutMessage, null)));
        }
    }
}
