package io.redislock.reactor.internal.holding;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.SharedKeyBatch;
import io.redislock.internal.protocol.SharedKeyBatch.ReleaseOrExtension;
import io.redislock.internal.protocol.SharedKeyBatch.ReleaseOrExtensionKind;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.operator.SubscribedFirst;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.Fencing;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.Deadline;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.tracing.CallerTracingContext;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.ObjIntConsumer;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import reactor.core.CoreSubscriber;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.Context;

/**
 * Combines the commands for the key of a read lock or semaphore into one script call. Such a key stores the leases (the
 * expiry times) of all its holders, so each write to it is expensive.
 *
 * <p>A batch holds releases, automatic lease renewals, and at most one attempt to acquire the key. The script applies
 * that attempt last. A batch never waits for the reply to an earlier batch. Its contents decide when it is sent:
 * <ul>
 *   <li>A batch with a release or an attempt is sent when the event loop finishes its current iteration. If the event
 *       loop is blocked, a timer sends the batch after 1% of the command timeout.
 *   <li>A batch with only renewals waits for 1% of their timeout. The renewals of a key fall due together, but a timer
 *       thread submits them one by one. Without the wait, the first would be sent before the others could join it.
 *   <li>Any batch is sent early if the next command for its key cannot join it, for example because the batch is full.
 * </ul>
 *
 * <p>Attempts with a fencing token, the application's calls of {@code extend}, and all Redlock commands are never
 * batched.
 *
 * <p>Some renewals are not batched either. Two options keep a lock taken beyond its release: {@code holdAtLeast} until
 * a minimum time has passed, and {@code holdAfter} for a fixed time after the release. The release then sets the
 * lease's expiry instead of deleting the lease. A pending renewal that ran afterward would extend that expiry, and keep
 * the lock taken for too long. So the release must cancel the renewal, but the {@link LockStore} cannot cancel one
 * command of a batch. Renewals are therefore sent on their own as long as a release would keep the lease. A release
 * also keeps the lease after {@code revoke}, while the holder's work may still be running.
 */
final class SharedKeyCommandBatcher {

    /**
     * The maximum number of releases and extensions in a batch. It bounds the time for which one script blocks Redis.
     */
    private static final int MAX_COMMANDS_PER_BATCH = 128;
    private static final int LINGER_TIMEOUT_DIVISOR = 100;

    private final LockStore store;
    private final Deadlines deadlines;
    private final Map<LockKey, Batch> openBatches = new ConcurrentHashMap<>();

    SharedKeyCommandBatcher(LockStore store, Deadlines deadlines) {
        this.store = store;
        this.deadlines = deadlines;
    }

    /**
     * Subscribes to a command so that it belongs to the subscriber's trace, even if the current thread is working for
     * another caller. The {@code contextWrite} changes nothing, but it makes Reactor's automatic context propagation
     * restore the thread-locals from the subscriber's context.
     */
    static <T> void subscribeInCallerContext(Mono<T> command, CoreSubscriber<T> subscriber) {
        command.contextWrite(same -> same).subscribe(subscriber);
    }

    /**
     * Returns a {@code Mono} that tries once to acquire the key. The caller must subscribe to it at once.
     *
     * <p>If this process has releases of the key that still wait in a batch, Redis runs them before this attempt. The
     * attempt can overtake only a release that another thread is sending at the same moment, and may then find the key
     * busy. That does no harm, because the reply to that release triggers a new attempt.
     */
    Mono<Answer<AcquireReply>> acquire(LockKey key, List<OwnerToken> tokens, Duration expiry,
            @Nullable Fencing fencing, Duration timeout) {
        if (fencing == null && isBatched(key) && Objects.requireNonNull(store.batches()).canBatchAcquisitions(key)) {
            return addToBatch(key, new SharedKeyBatch(List.of(), tokens, expiry), timeout, true,
                    () -> acquireUnbatched(key, tokens, expiry, null, timeout));
        }
        Batch openBatch = openBatches.get(key);
        if (openBatch != null) {
            openBatch.send();
        }
        return acquireUnbatched(key, tokens, expiry, fencing, timeout);
    }

    private Mono<Answer<AcquireReply>> acquireUnbatched(LockKey key, List<OwnerToken> tokens, Duration expiry,
            @Nullable Fencing fencing, Duration timeout) {
        return tokens.size() > 1 ? store.acquireEach(key, tokens, expiry, timeout)
                : store.acquire(key, tokens.get(0), expiry, fencing, timeout);
    }

    /** Releases the owner's lease at once or, if {@code leaveFor} is positive, sets it to expire after that time. */
    Mono<Answer<OwnedReply>> releaseOrExpireAfter(LockKey key, String value, Duration leaveFor, Duration timeout) {
        return leaveFor.toMillis() > 0 ? extend(key, value, leaveFor, timeout) : release(key, value, timeout);
    }

    Mono<Answer<OwnedReply>> release(LockKey key, String value, Duration timeout) {
        return !isBatched(key) ? store.release(key, value, timeout) : addToBatch(key,
                describeLeaseChangeForBatch(ReleaseOrExtensionKind.RELEASE, value, Duration.ZERO), timeout, true,
                () -> store.release(key, value, timeout));
    }

    Mono<Answer<OwnedReply>> extend(LockKey key, String value, Duration expiry, Duration timeout) {
        return !isBatched(key) ? store.extend(key, value, expiry, timeout) : addToBatch(key,
                describeLeaseChangeForBatch(ReleaseOrExtensionKind.EXTEND, value, expiry), timeout, true,
                () -> store.extend(key, value, expiry, timeout));
    }

    /**
     * Renews a lease as {@link LockStore#prolong} does. For a read lock or a semaphore permit, the command may wait
     * briefly, so that it can be sent in one batch with other renewals for the same key.
     */
    Mono<Answer<OwnedReply>> renew(LockKey key, String value, Duration expiry, @Nullable Fencing fencing,
            Duration timeout) {
        Supplier<Mono<Answer<OwnedReply>>> unbatched = () -> store.prolong(key, value, expiry, fencing, timeout);
        return isBatched(key)
                ? addToBatch(key, describeLeaseChangeForBatch(ReleaseOrExtensionKind.PROLONG, value, expiry),
                        timeout, false, unbatched)
                : unbatched.get();
    }

    private boolean isBatched(LockKey key) {
        return key.sharing().isShared() && store.batches() != null;
    }

    private static SharedKeyBatch describeLeaseChangeForBatch(ReleaseOrExtensionKind operation, String value,
            Duration expiry) {
        return new SharedKeyBatch(List.of(new ReleaseOrExtension(operation, value, expiry)), List.of(), Duration.ZERO);
    }

    private <T> Mono<Answer<T>> addToBatch(LockKey key, SharedKeyBatch request, Duration timeout, boolean urgent,
            Supplier<Mono<Answer<T>>> unbatched) {
        return new SubscribedFirst<>(context -> {
            BatchedCommand<T> command = new BatchedCommand<>(key, request, timeout, unbatched, Context.of(context),
                    Sinks.unsafe().one(), Disposables.swap());
            return new SubscribedFirst.Step<>(command.outcome.asMono().doOnCancel(command.subscription::dispose),
                    () -> {
                while (!openBatches.computeIfAbsent(key, absent -> new Batch(key, timeout)).tryAdd(command, urgent)) {
                    // The batch was full, already sent or incompatible with the command. Retry with a new batch.
                }
            });
        });
    }

    /**
     * A command that waits in a batch, together with the sink for its reply.
     *
     * @param request what the command does: it tries to acquire a read lock or permit, releases one, or changes the
     *     expiry of one
     * @param unbatched the ordinary command, which is sent instead if the batch has no other command
     * @param subscription disposed when the caller cancels, which keeps the command from being sent if it is still
     *     waiting
     */
    private record BatchedCommand<T>(LockKey key, SharedKeyBatch request, Duration timeout,
            Supplier<Mono<Answer<T>>> unbatched, Context context, Sinks.One<Answer<T>> outcome,
            Disposable.Swap subscription) {

        boolean isAcquisition() {
            return request.changes().isEmpty();
        }

        void sendUnbatched() {
            subscription.update(Mono.defer(unbatched).contextWrite(context).subscribe(
                    answer -> runInOwnTrace(() -> outcome.tryEmitValue(answer)),
                    failure -> runInOwnTrace(() -> outcome.tryEmitError(failure))));
        }

        /**
         * Runs the step in the tracing context of this command's caller. Otherwise the step would run in the trace of
         * whichever call sent the batch, because the reply arrives in that trace.
         */
        void runInOwnTrace(Runnable step) {
            Steps.run(CallerTracingContext.bindToCallerTrace(context, step));
        }

        void emitOwnPartOfReply(Answer<?> batchReply, int index) {
            outcome.tryEmitValue(extractOwnReply(batchReply, index));
        }

        void emitBatchFailure(Throwable failure, int index) {
            outcome.tryEmitError(failure instanceof StoreFailure batchFailure
                    ? batchFailure.ofPart(late -> extractOwnReply(late, index)) : failure);
        }

        @SuppressWarnings("unchecked") // T is AcquireReply for an acquisition, and OwnedReply otherwise.
        private Answer<T> extractOwnReply(Answer<?> batchReply, int index) {
            SharedKeyBatch.Reply replies = (SharedKeyBatch.Reply) batchReply.reply();
            Object reply = isAcquisition() ? Objects.requireNonNull(replies.acquireReply())
                    : replies.changeReplies().get(index);
            return new Answer<>((T) reply, batchReply.resent(), batchReply.origin());
        }
    }

    /**
     * The commands for one key that will be sent together. The batch is also a timer, which sends the commands after a
     * short delay if nothing else has sent them.
     */
    private final class Batch extends Deadline {

        private final LockKey key;
        private final Duration timeout;
        /** The releases and extensions in the batch. Guarded by the batch's monitor until the batch is sent. */
        private final List<BatchedCommand<?>> commands = new ArrayList<>();
        /** The batch's only acquisition, if it has one. Guarded by the batch's monitor until the batch is sent. */
        private @Nullable BatchedCommand<?> acquisition;
        /** Whether the event loop has been told to send the batch. Guarded by the batch's monitor. */
        private boolean flushScheduled;
        /** Whether the batch has been sent, after which it accepts no commands. Guarded by the batch's monitor. */
        private boolean sent;

        Batch(LockKey key, Duration timeout) {
            this.key = key;
            this.timeout = timeout;
        }

        /**
         * Adds a command to the batch. If the command does not fit, sends the batch without it and returns false.
         *
         * @param urgent true to send the batch when the event loop finishes its current iteration. False lets the batch
         *     wait a little longer to collect more commands.
         */
        boolean tryAdd(BatchedCommand<?> command, boolean urgent) {
            boolean fits;
            boolean first;
            boolean schedulesFlush;
            synchronized (this) {
                fits = !sent && commands.size() < MAX_COMMANDS_PER_BATCH && timeout.equals(command.timeout)
                        && key.sharing().kind() == command.key.sharing().kind()
                        && (acquisition == null || !command.isAcquisition());
                first = commands.isEmpty() && acquisition == null;
                schedulesFlush = fits && urgent && !flushScheduled;
                flushScheduled |= schedulesFlush;
                if (fits && command.isAcquisition()) {
                    acquisition = command;
                } else if (fits) {
                    commands.add(command);
                }
            }
            if (fits && first) {
                deadlines.set(this, Duration.ofNanos(timeout.toNanos() / LINGER_TIMEOUT_DIVISOR));
            }
            if (!fits || schedulesFlush && !store.afterwards(key, true, this::send)) {
                send();
            }
            return fits;
        }

        @Override
        protected void due() {
            send();
        }

        void send() {
            openBatches.remove(key, this);
            synchronized (this) {
                if (sent) {
                    return;
                }
                sent = true;
            }
            unset();
            if (acquisition != null) {
                commands.add(acquisition);
            }
            commands.removeIf(command -> command.subscription.isDisposed());
            if (commands.size() == 1) {
                commands.get(0).sendUnbatched();
            } else if (!commands.isEmpty()) {
                sendAsOneScript(commands.get(commands.size() - 1));
            }
        }

        /**
         * Sends all commands of the batch in one script call, and passes each command its part of the reply.
         *
         * @param last the batch's last command. The script call is traced as part of this command.
         */
        private void sendAsOneScript(BatchedCommand<?> last) {
            List<ReleaseOrExtension> changes = new ArrayList<>();
            commands.forEach(command -> changes.addAll(command.request.changes()));
            // Take the script's arguments for acquiring the key from the last command. If the batch contains an
            // acquisition, send() has put it last. Otherwise the last command is a release or an extension. Its list of
            // tokens is empty, so the script acquires nothing.
            SharedKeyBatch batch = new SharedKeyBatch(changes, last.request.tokens(), last.request.expiry());
            Mono.defer(() -> Objects.requireNonNull(store.batches()).runBatch(last.key, batch, timeout))
                    .contextWrite(last.context)
                    .subscribe(answer ->
                            notifyEachCommand((command, index) -> command.emitOwnPartOfReply(answer, index)),
                            failure -> notifyEachCommand((command, index) -> command.emitBatchFailure(failure, index)));
        }

        private void notifyEachCommand(ObjIntConsumer<BatchedCommand<?>> outcome) {
            IntStream.range(0, commands.size())
                    .forEach(index -> commands.get(index)
                            .runInOwnTrace(() -> outcome.accept(commands.get(index), index)));
        }
    }
}
