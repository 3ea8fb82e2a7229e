package io.redislock.reactor.internal.holding;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.SharedBatch;
import io.redislock.internal.protocol.SharedBatch.Change;
import io.redislock.internal.protocol.SharedBatch.Operation;
import io.redislock.reactor.internal.operator.Steps;
import io.redislock.reactor.internal.operator.SubscribedFirst;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.Fencing;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.CallerTrace;
import io.redislock.reactor.internal.time.Deadline;
import io.redislock.reactor.internal.time.Deadlines;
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
 * Lets the commands for one shared key that arise together share a script call, because each call copies and replicates
 * all of the key's leases. A command never waits for the answer to another. A batch is sent at the first of these:
 * <pre>
 *   the event loop's turn ends      unless it has only renewals, which a timer thread adds one by one
 *   1% of its timeout has passed    for those, and so that commands time out although the event loop is blocked
 *   the next command does not fit   the batch is full, or the command has another timeout or kind, or goes alone
 * </pre>
 * The commands behave as those of the {@link LockStore}, but one that was sent with others cannot be withdrawn.
 */
final class Batches {

    /** Bounds the time of one script. */
    private static final int MOST_COMMANDS = 128;
    private static final int PARTS_OF_TIMEOUT = 100;

    private final LockStore store;
    private final Deadlines deadlines;
    private final Map<LockKey, Batch> open = new ConcurrentHashMap<>();

    Batches(LockStore store, Deadlines deadlines) {
        this.store = store;
        this.deadlines = deadlines;
    }

    /**
     * Sends a command. The thread may be that of another caller; with Reactor's automatic propagation it gets what this
     * one's context says, so that the command belongs to the right trace.
     */
    static <T> void send(Mono<T> command, CoreSubscriber<T> subscriber) {
        command.contextWrite(same -> same).subscribe(subscriber);
    }

    /**
     * To be subscribed to at once. It follows earlier releases, except one that another thread is sending at this
     * moment, whose answer then leads to a new attempt.
     */
    Mono<Answer<AcquireReply>> acquire(LockKey key, List<OwnerToken> tokens, Duration expiry,
            @Nullable Fencing fencing, Duration timeout) {
        if (fencing == null && isBatched(key) && Objects.requireNonNull(store.batches()).takesAcquisitions(key)) {
            return joining(key, new SharedBatch(List.of(), tokens, expiry), timeout, true,
                    () -> acquireAlone(key, tokens, expiry, null, timeout));
        }
        Batch earlier = open.get(key);
        if (earlier != null) {
            earlier.send();
        }
        return acquireAlone(key, tokens, expiry, fencing, timeout);
    }

    private Mono<Answer<AcquireReply>> acquireAlone(LockKey key, List<OwnerToken> tokens, Duration expiry,
            @Nullable Fencing fencing, Duration timeout) {
        return tokens.size() > 1 ? store.acquireEach(key, tokens, expiry, timeout)
                : store.acquire(key, tokens.get(0), expiry, fencing, timeout);
    }

    /** Deletes the key or, if the time is positive, leaves it to expire then. */
    Mono<Answer<OwnedReply>> releaseAfter(LockKey key, String value, Duration leaveFor, Duration timeout) {
        return leaveFor.toMillis() > 0 ? extend(key, value, leaveFor, timeout) : release(key, value, timeout);
    }

    Mono<Answer<OwnedReply>> release(LockKey key, String value, Duration timeout) {
        return !isBatched(key) ? store.release(key, value, timeout) : joining(key,
                of(Operation.RELEASE, value, Duration.ZERO), timeout, true, () -> store.release(key, value, timeout));
    }

    Mono<Answer<OwnedReply>> extend(LockKey key, String value, Duration expiry, Duration timeout) {
        return !isBatched(key) ? store.extend(key, value, expiry, timeout) : joining(key,
                of(Operation.EXTEND, value, expiry), timeout, true, () -> store.extend(key, value, expiry, timeout));
    }

    /** {@link LockStore#prolong}, which may wait a moment for other renewals. */
    Mono<Answer<OwnedReply>> renew(LockKey key, String value, Duration expiry, @Nullable Fencing fencing,
            Duration timeout) {
        Supplier<Mono<Answer<OwnedReply>>> alone = () -> store.prolong(key, value, expiry, fencing, timeout);
        return isBatched(key) ? joining(key, of(Operation.PROLONG, value, expiry), timeout, false, alone) : alone.get();
    }

    private boolean isBatched(LockKey key) {
        return key.sharing().isShared() && store.batches() != null;
    }

    private static SharedBatch of(Operation operation, String value, Duration expiry) {
        return new SharedBatch(List.of(new Change(operation, value, expiry)), List.of(), Duration.ZERO);
    }

    private <T> Mono<Answer<T>> joining(LockKey key, SharedBatch request, Duration timeout, boolean urgent,
            Supplier<Mono<Answer<T>>> alone) {
        return new SubscribedFirst<>(context -> {
            Command<T> command = new Command<>(key, request, timeout, alone, Context.of(context),
                    Sinks.unsafe().one(), Disposables.swap());
            return new SubscribedFirst.Step<>(command.outcome.asMono().doOnCancel(command.call::dispose), () -> {
                while (!open.computeIfAbsent(key, absent -> new Batch(key, timeout)).join(command, urgent)) {
                    // That batch was sent, and has made way for a new one.
                }
            });
        });
    }

    /**
     * @param request one change or one acquisition
     * @param call disposed by a cancel
     */
    private record Command<T>(LockKey key, SharedBatch request, Duration timeout, Supplier<Mono<Answer<T>>> alone,
            Context context, Sinks.One<Answer<T>> outcome, Disposable.Swap call) {

        boolean acquires() {
            return request.changes().isEmpty();
        }

        void sendAlone() {
            call.update(Mono.defer(alone).contextWrite(context).subscribe(
                    answer -> signal(() -> outcome.tryEmitValue(answer)),
                    failure -> signal(() -> outcome.tryEmitError(failure))));
        }

        /** Restores this command's own trace: the answer arrives in the trace of the call that sent the batch. */
        void signal(Runnable step) {
            Steps.run(CallerTrace.bound(context, step));
        }

        void answered(Answer<?> whole, int index) {
            outcome.tryEmitValue(part(whole, index));
        }

        void failed(Throwable failure, int index) {
            outcome.tryEmitError(failure instanceof StoreFailure all ? all.ofPart(late -> part(late, index)) : failure);
        }

        @SuppressWarnings("unchecked") // an acquisition has an AcquireReply, and a change an OwnedReply
        private Answer<T> part(Answer<?> whole, int index) {
            SharedBatch.Reply all = (SharedBatch.Reply) whole.reply();
            Object reply = acquires() ? Objects.requireNonNull(all.acquired()) : all.changed().get(index);
            return new Answer<>((T) reply, whole.resent(), whole.origin());
        }
    }

    private final class Batch extends Deadline {

        private final LockKey key;
        private final Duration timeout;
        /** This field and the next three are guarded by the monitor until the batch is sent. */
        private final List<Command<?>> commands = new ArrayList<>();
        private @Nullable Command<?> acquisition;
        private boolean flushPlanned;
        private boolean sent;

        Batch(LockKey key, Duration timeout) {
            this.key = key;
            this.timeout = timeout;
        }

        /** Returns false when the command does not fit: then this batch has been sent. */
        boolean join(Command<?> command, boolean urgent) {
            boolean fits;
            boolean first;
            boolean plansFlush;
            synchronized (this) {
                fits = !sent && commands.size() < MOST_COMMANDS && timeout.equals(command.timeout)
                        && key.sharing().kind() == command.key.sharing().kind()
                        && (acquisition == null || !command.acquires());
                first = commands.isEmpty() && acquisition == null;
                plansFlush = fits && urgent && !flushPlanned;
                flushPlanned |= plansFlush;
                if (fits && command.acquires()) {
                    acquisition = command;
                } else if (fits) {
                    commands.add(command);
                }
            }
            if (fits && first) {
                deadlines.set(this, Duration.ofNanos(timeout.toNanos() / PARTS_OF_TIMEOUT));
            }
            if (!fits || plansFlush && !store.afterwards(key, true, this::send)) {
                send();
            }
            return fits;
        }

        @Override
        protected void due() {
            send();
        }

        void send() {
            open.remove(key, this);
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
            commands.removeIf(command -> command.call.isDisposed());
            if (commands.size() == 1) {
                commands.get(0).sendAlone();
            } else if (!commands.isEmpty()) {
                sendTogether(commands.get(commands.size() - 1));
            }
        }

        /** @param last the acquisition if there is one. The call belongs to its trace. */
        private void sendTogether(Command<?> last) {
            List<Change> changes = new ArrayList<>();
            commands.forEach(command -> changes.addAll(command.request.changes()));
            SharedBatch batch = new SharedBatch(changes, last.request.tokens(), last.request.expiry());
            Mono.defer(() -> Objects.requireNonNull(store.batches()).run(last.key, batch, timeout))
                    .contextWrite(last.context)
                    .subscribe(answer -> tell((command, index) -> command.answered(answer, index)),
                            failure -> tell((command, index) -> command.failed(failure, index)));
        }

        private void tell(ObjIntConsumer<Command<?>> outcome) {
            IntStream.range(0, commands.size())
                    .forEach(index -> commands.get(index).signal(() -> outcome.accept(commands.get(index), index)));
        }
    }
}
