package io.redislock.reactor.internal.store;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.SharedKeyBatch;
import io.redislock.internal.protocol.SharedKeyBatch.ReleaseOrExtension;
import io.redislock.internal.protocol.SharedKeyBatch.ReleaseOrExtensionKind;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.operator.SubscribedFirst;
import io.redislock.reactor.internal.operator.Subscriptions;
import io.redislock.reactor.internal.time.Deadline;
import io.redislock.reactor.internal.time.Deadlines;
import io.redislock.reactor.internal.tracing.CallerTracingContext;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.IntPredicate;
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
 * Combines the commands for a shared key into one script call, because each write to such a key is expensive.
 *
 * <p>A batch holds releases, renewals, and at most one attempt, which the script applies last. A batch never waits for
 * the reply to an earlier batch. Its contents decide when it is sent:
 * <ul>
 *   <li>A batch with a release or an attempt is <i>urgent</i>, and is sent when the event loop finishes its current
 *       iteration. If the event loop is blocked, a timer sends the batch after 1% of the command timeout.
 *   <li>A batch with only renewals waits for 1% of their timeout. The renewals of a key fall due together, but a timer
 *       thread submits them one by one, so the first would otherwise be sent alone.
 *   <li>Any batch is sent early if the next command for its key cannot join it, for example because the batch is full.
 * </ul>
 *
 * <p>Fenced attempts, the application's calls of {@code extend}, and all Redlock commands are never batched.
 *
 * <p>Nor is a renewal batched while a release would only set the lease's expiry: for {@code holdAtLeast} or
 * {@code holdAfter}, or after a revocation. A renewal that ran after that release would keep the lock taken for too
 * long. So the release must cancel it, but the {@link LockStore} cannot cancel one command of a batch.
 */
public final class SharedKeyCommandBatcher {

    /** Bounds the time for which one script blocks Redis. */
    private static final int MAX_COMMANDS_PER_BATCH = 128;
    private static final int LINGER_TIMEOUT_DIVISOR = 100;

    private final LockStore store;
    private final Deadlines deadlines;
    private final Map<LockKey, Batch> openBatches = new ConcurrentHashMap<>();

    public SharedKeyCommandBatcher(LockStore store, Deadlines deadlines) {
        this.store = store;
        this.deadlines = deadlines;
    }

    /**
     * Subscribes to a command so that it belongs to the subscriber's trace, even if the current thread is working for
     * another caller. The {@code contextWrite} changes nothing, but it makes Reactor's automatic context propagation
     * restore the thread-locals from the subscriber's context.
     */
    public static <T> void subscribeInCallerContext(Mono<T> command, CoreSubscriber<T> subscriber) {
        command.contextWrite(same -> same).subscribe(subscriber);
    }

    /**
     * The caller must subscribe at once.
     *
     * <p>Redis runs the key's releases that still wait in a batch before this attempt. The attempt can overtake only a
     * release that another thread is sending at the same moment, and may then find the key busy. That does no harm,
     * because the reply to that release triggers a new attempt.
     */
    public Mono<Answer<AcquireReply>> acquire(LockKey key, List<OwnerToken> tokens, Duration expiry,
            @Nullable Fencing fencing, Duration timeout) {
        if (fencing == null && isBatched(key)) {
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

    public Mono<Answer<OwnedReply>> releaseOrExpireAfter(LockKey key, String value, Duration leaveFor,
            Duration timeout) {
        return leaveFor.toMillis() > 0 ? extend(key, value, leaveFor, timeout) : release(key, value, timeout);
    }

    Mono<Answer<OwnedReply>> release(LockKey key, String value, Duration timeout) {
        return !isBatched(key) ? store.release(key, value, timeout) : addToBatch(key,
                leaseChange(ReleaseOrExtensionKind.RELEASE, value, Duration.ZERO), timeout, true,
                () -> store.release(key, value, timeout));
    }

    Mono<Answer<OwnedReply>> extend(LockKey key, String value, Duration expiry, Duration timeout) {
        return !isBatched(key) ? store.extend(key, value, expiry, timeout) : addToBatch(key,
                leaseChange(ReleaseOrExtensionKind.EXTEND, value, expiry), timeout, true,
                () -> store.extend(key, value, expiry, timeout));
    }

    public Mono<Answer<OwnedReply>> renew(LockKey key, String value, Duration expiry, @Nullable Fencing fencing,
            Duration timeout) {
        Supplier<Mono<Answer<OwnedReply>>> unbatched = () -> store.prolong(key, value, expiry, fencing, timeout);
        return isBatched(key)
                ? addToBatch(key, leaseChange(ReleaseOrExtensionKind.PROLONG, value, expiry),
                        timeout, false, unbatched)
                : unbatched.get();
    }

    private boolean isBatched(LockKey key) {
        return key.sharing().isShared() && store.batches() != null;
    }

    private static SharedKeyBatch leaseChange(ReleaseOrExtensionKind operation, String value,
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
     * A command that waits in a batch.
     *
     * @param unbatched the ordinary command, which is sent instead if the batch has no other command
     * @param subscription disposed when the caller cancels, which keeps a waiting command from being sent
     */
    private record BatchedCommand<T>(LockKey key, SharedKeyBatch request, Duration timeout,
            Supplier<Mono<Answer<T>>> unbatched, Context context, Sinks.One<Answer<T>> outcome,
            Disposable.Swap subscription) {

        boolean isAcquisition() {
            return request.changes().isEmpty();
        }

        boolean isRenewal() {
            return !isAcquisition() && request.changes().get(0).operation() == ReleaseOrExtensionKind.PROLONG;
        }

        /** @param resent whether a batch with this command may have run */
        void sendUnbatched(boolean resent) {
            subscription.update(Subscriptions.untilDisposed(Mono.defer(unbatched).contextWrite(context),
                    answer -> runInOwnTrace(() -> outcome.tryEmitValue(
                            resent ? new Answer<>(answer.reply(), true, answer.origin()) : answer)),
                    failure -> runInOwnTrace(() -> outcome.tryEmitError(failure)), Context.empty()));
        }

        /** The reply arrives in the trace of whichever call sent the batch. */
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

    /** The batch's monitor guards its contents until it is sent. After that it accepts no commands. */
    private final class Batch extends Deadline {

        private final LockKey key;
        private final Duration timeout;
        /** The releases and extensions. The attempt is appended when the batch is sent. */
        private final List<BatchedCommand<?>> commands = new ArrayList<>();
        private @Nullable BatchedCommand<?> acquisition;
        @GuardedBy("this")
        private boolean flushScheduled;
        @GuardedBy("this")
        private boolean sent;

        Batch(LockKey key, Duration timeout) {
            this.key = key;
            this.timeout = timeout;
        }

        /** If the command does not fit, sends the batch without it and returns false. */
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
                commands.get(0).sendUnbatched(false);
            } else if (!commands.isEmpty()) {
                sendAsOneScript(commands.get(commands.size() - 1));
            }
        }

        /** The script call is traced as part of the last command. */
        private void sendAsOneScript(BatchedCommand<?> last) {
            List<ReleaseOrExtension> changes = new ArrayList<>();
            commands.forEach(command -> changes.addAll(command.request.changes()));
            // An attempt is always last. Any other command has no tokens, so the script then acquires nothing.
            SharedKeyBatch batch = new SharedKeyBatch(changes, last.request.tokens(), last.request.expiry());
            Mono.defer(() -> Objects.requireNonNull(store.batches()).runBatch(last.key, batch, timeout))
                    .contextWrite(last.context)
                    .subscribe(answer ->
                            notifyEachCommand((command, index) -> command.emitOwnPartOfReply(answer, index)),
                            this::onFailure);
        }

        /** A batch may have been rejected only for its attempt, as it is during a hold-back. */
        private void onFailure(Throwable failure) {
            notifyEachCommand((command, index) -> {
                if (acquisition != null && command != acquisition && !command.subscription.isDisposed()
                        && failure instanceof StoreFailure rejection && !rejection.isTimeout()) {
                    command.sendUnbatched(rejection.outcomeUnknown());
                } else {
                    command.emitBatchFailure(failure, index);
                }
            });
        }

        /** Renewals come first: the subscriber of a release may block, and the batch's timeout is over by now. */
        private void notifyEachCommand(ObjIntConsumer<BatchedCommand<?>> outcome) {
            IntPredicate isRenewal = index -> commands.get(index).isRenewal();
            IntStream.concat(IntStream.range(0, commands.size()).filter(isRenewal),
                            IntStream.range(0, commands.size()).filter(isRenewal.negate()))
                    .forEach(index -> commands.get(index)
                            .runInOwnTrace(() -> outcome.accept(commands.get(index), index)));
        }
    }
}
