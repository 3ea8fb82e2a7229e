package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.CommandOutput;
import io.lettuce.core.output.StatusOutput;
import io.lettuce.core.protocol.Command;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.CommandType;
import io.lettuce.core.protocol.CommandWrapper;
import io.lettuce.core.protocol.CompleteableCommand;
import io.lettuce.core.protocol.ProtocolKeyword;
import io.lettuce.core.protocol.RedisCommand;
import io.lettuce.core.protocol.TracedCommand;
import io.lettuce.core.tracing.TraceContext;
import io.netty.buffer.ByteBuf;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CancellationException;
import java.util.concurrent.atomic.AtomicIntegerFieldUpdater;
import java.util.concurrent.atomic.AtomicReferenceFieldUpdater;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A Lettuce command that counts how often it was written, and that can be withdrawn for certain before that.
 *
 * <p>Lettuce's own {@code cancel} does not distinguish the two: a command that was written is only marked locally, and
 * the server runs it. And Lettuce writes a command again after a reconnect, without reporting it. Both are noticed in
 * {@link #encode}, which is called for every write.
 *
 * <pre>
 *   writes:   0 ----encode----> 1 ----encode again----> 2 ...
 *             |
 *             +---withdraw or fail----> -1 : Lettuce drops it when its turn comes.
 * </pre>
 *
 * <p>Lettuce checks whether a command is done shortly before it encodes it, on its event loop, while a timeout comes
 * from a timer's thread. Leaving out a command that was withdrawn in between would shift every later reply by one, so a
 * {@code PING} is written in its place, and the reply is ignored.
 */
public final class StoreCommand<R> extends Command<String, String, R> implements CompleteableCommand<R> {

    /** Called at the end of a command, on the event loop, or on the caller's thread when nothing could be sent. */
    public interface Listener<R> {

        /** Called at most once; also after a failure, if only the client's own timeout had ended the command. */
        void onReply(StoreCommand<R> command);

        /** Called at most once, and never after a reply. */
        void onFailure(StoreCommand<R> command, Throwable failure);

        /** The trace that the command belongs to; {@code null} when the client traces nothing. */
        default @Nullable TraceContext trace() {
            return null;
        }

        default Purpose purpose() {
            return Purpose.OTHER;
        }
    }

    /** A helper is about a key that the library keeps beside a lock. A take acquires with the caller's own value. */
    public enum Purpose {
        HELPER, ACQUISITION, TAKE, OTHER;

        public boolean mayGiveKeyToNewHolder() {
            return this == ACQUISITION || this == TAKE;
        }
    }

    private static final int WITHDRAWN = -1;

    private static final int OPEN = 0;
    private static final int FAILED = 1;
    private static final int REPLIED = 2;

    @SuppressWarnings("rawtypes")
    private static final AtomicIntegerFieldUpdater<StoreCommand> WRITES =
            AtomicIntegerFieldUpdater.newUpdater(StoreCommand.class, "writes");

    @SuppressWarnings("rawtypes")
    private static final AtomicIntegerFieldUpdater<StoreCommand> ENDED =
            AtomicIntegerFieldUpdater.newUpdater(StoreCommand.class, "ended");

    @SuppressWarnings("rawtypes")
    private static final AtomicReferenceFieldUpdater<StoreCommand, BiConsumer> ON_END =
            AtomicReferenceFieldUpdater.newUpdater(StoreCommand.class, BiConsumer.class, "onEnd");

    private static final BiConsumer<Object, Throwable> OVER = (result, failure) -> { };

    @SuppressWarnings("rawtypes")
    private static final AtomicIntegerFieldUpdater<StoreCommand> SENDING =
            AtomicIntegerFieldUpdater.newUpdater(StoreCommand.class, "sending");

    private static final int NOT_BEGUN = 0;
    private static final int BEGUN = 1;
    private static final int GONE = 2;

    private final RespArguments arguments;
    private final Listener<R> listener;
    private volatile int sending;
    private boolean encoded;
    private boolean asksFirst;
    private boolean followsMove;
    private String script = "";
    private volatile @Nullable StatusOutput<String, String> asking;
    private @Nullable CommandOutbox outbox;
    private @Nullable StoreCommand<?> second;
    private volatile int writes;
    private volatile int ended;
    /** Lettuce's callbacks for the end of the command; {@link #OVER} once they have run. */
    private volatile @Nullable BiConsumer<? super R, Throwable> onEnd;

    StoreCommand(ProtocolKeyword type, CommandOutput<String, String, R> output, RespArguments arguments,
            Listener<R> listener) {
        super(type, output);
        this.arguments = arguments;
        this.listener = listener;
    }

    /** The source of the script that it runs; empty for a plain command. */
    public String script() {
        return script;
    }

    /** It runs the script with this source. */
    StoreCommand<R> running(String source) {
        script = source;
        return this;
    }

    /** Lets a node of a Cluster run this although the slot is still being moved to it. */
    public void askFirst() {
        asksFirst = true;
    }

    public boolean asksFirst() {
        return asksFirst;
    }

    /** The error that ASKING was answered with, and what to do about it; or {@code null}. */
    public @Nullable String askingRefusal() {
        StatusOutput<String, String> reply = asking;
        return reply == null || !reply.hasError() ? null : ErrorHint.appendTo(reply.getError());
    }

    /** It is sent because another node of a Cluster has answered that the slot has moved. */
    public void followMove() {
        followsMove = true;
    }

    public boolean followsMove() {
        return followsMove;
    }

    /** Makes this a copy that goes to the same server. */
    public StoreCommand<R> like(StoreCommand<?> other) {
        asksFirst = other.asksFirst;
        return this;
    }

    /**
     * Sends a second command directly after this one, which ends when both are answered, or one of them fails.
     *
     * @param type of a command that only reads: it is sent even if this one is withdrawn at the last moment
     */
    <S> StoreCommand<R> followedBy(CommandType type, CommandOutput<String, String, S> output, RespArguments args) {
        second = new StoreCommand<>(type, output, args, new Listener<>() {

            @Override
            public void onReply(StoreCommand<S> command) {
                answered();
            }

            @Override
            public void onFailure(StoreCommand<S> command, Throwable failure) {
                completeExceptionally(failure);
            }

            @Override
            public @Nullable TraceContext trace() {
                return listener.trace();
            }
        });
        return this;
    }

    /**
     * Whether the replies belong together. They do not when the connection broke between them, or when the client's
     * replay filter has dropped one of the two: other clients may have changed the key in between.
     */
    public boolean isWhole() {
        return second == null || isDone() && second.timesWritten() == timesWritten();
    }

    /**
     * Why the reply is no answer: the server's error, or a {@link PossiblyInconclusiveOutput} value. Otherwise
     * {@code null}.
     */
    public @Nullable String whyNoAnswer() {
        if (getOutput().hasError()) {
            return getOutput().getError();
        }
        return getOutput() instanceof PossiblyInconclusiveOutput reply ? reply.inconclusiveReason() : null;
    }

    /** Whether the reply is an error, or is inconclusive, and the command may have had an effect all the same. */
    public boolean isInDoubt() {
        if (getOutput().hasError()) {
            return RedisErrorKind.leavesOutcomeUnknown(getOutput().getError(), script);
        }
        return getOutput() instanceof PossiblyInconclusiveOutput reply && reply.hasCommandChangedKey();
    }

    /** Whether it only serves other commands, and so needs no span of its own. */
    public boolean isHelper() {
        return getType() == CommandType.PTTL || getType() == CommandType.PING || purpose() == Purpose.HELPER;
    }

    public Purpose purpose() {
        return listener.purpose();
    }

    /** How many commands {@link #addTo} adds. */
    public int parts() {
        return (second == null ? 1 : 2) * (asksFirst ? 2 : 1);
    }

    /** Adds what Lettuce is given: all that is sent, each with the trace if there is one. */
    public void addTo(List<RedisCommand<String, String, ?>> batch) {
        add(this, batch);
        if (second != null) {
            add(second, batch);
        }
    }

    private void add(RedisCommand<String, String, ?> part, List<RedisCommand<String, String, ?>> batch) {
        if (asksFirst) {
            asking = new StatusOutput<>(StringCodec.UTF8);
            batch.add(new Command<>(CommandType.ASKING, asking));
        }
        TraceContext trace = listener.trace();
        batch.add(trace == null ? part : new TracedCommand<>(part, trace));
    }

    /** Called before the outbox sends the command. Returns false when the command has ended already. */
    public boolean begin(CommandOutbox by) {
        outbox = by;
        if (second != null) {
            second.outbox = by;
        }
        return SENDING.compareAndSet(this, NOT_BEGUN, BEGUN);
    }

    /** Whether it was given to this outbox. */
    public boolean isIn(CommandOutbox which) {
        return outbox == which;
    }

    /** The connection that it was sent on. */
    public CommandOutbox sender() {
        return Objects.requireNonNull(outbox, "sent");
    }

    /** Whether the answer cannot be read, because the thread that reads it is busy with something else. */
    public boolean isEventLoopBlocked() {
        return outbox != null && outbox.isEventLoopBlocked();
    }

    /** Whether this is a {@code StoreCommand}, or a wrapper of one, that was never encoded. Ask on the event loop. */
    public static boolean isUnencoded(RedisCommand<?, ?, ?> command) {
        return CommandWrapper.unwrap(command) instanceof StoreCommand<?> ours && !ours.encoded;
    }

    public int timesWritten() {
        return Math.max(0, writes);
    }

    /** Withdraws the command if it was not written yet. Returns whether that succeeded. */
    public boolean withdraw() {
        if (WRITES.compareAndSet(this, 0, WITHDRAWN)) {
            super.cancel();
            if (second != null) {
                second.withdraw();
            }
            runOnEnd();
            return true;
        }
        return false;
    }

    @Override
    public void onComplete(Consumer<? super R> action) {
        onComplete((result, failure) -> action.accept(result));
    }

    /**
     * Lettuce registers callbacks that end the command's timeout and its tracing span. If they did not run, every
     * command would stay in memory until its timeout, a minute by default.
     */
    @Override
    public void onComplete(BiConsumer<? super R, Throwable> action) {
        for (;;) {
            BiConsumer<? super R, Throwable> before = onEnd;
            if (before == OVER) {
                action.accept(result(), exception);
                return;
            }
            BiConsumer<? super R, Throwable> both = before == null ? action : (result, failure) -> {
                before.accept(result, failure);
                action.accept(result, failure);
            };
            if (ON_END.compareAndSet(this, before, both)) {
                return;
            }
        }
    }

    @SuppressWarnings("unchecked")
    private void runOnEnd() {
        if (SENDING.getAndSet(this, GONE) == BEGUN && outbox != null) {
            outbox.onCommandEnded();
        }
        BiConsumer<? super R, Throwable> actions = ON_END.getAndSet(this, OVER);
        if (actions != null && actions != OVER) {
            actions.accept(result(), exception);
        }
    }

    private @Nullable R result() {
        return exception == null && getOutput() != null ? getOutput().get() : null;
    }

    @Override
    public CommandArgs<String, String> getArgs() {
        return arguments.toCommandArgs();
    }

    @Override
    public void encode(ByteBuf buf) {
        boolean withdrawn = WRITES.updateAndGet(this, before -> before == WITHDRAWN ? before : before + 1) == WITHDRAWN;
        if (outbox != null) {
            outbox.onCommandEncoding();
        }
        if (withdrawn) {
            encodePingInstead(buf);
        } else {
            arguments.encode(getType(), buf);
        }
        encoded = true;
    }

    private void encodePingInstead(ByteBuf buf) {
        output = new CommandOutput<>(StringCodec.UTF8, null) {

            @Override
            public void set(ByteBuffer pong) {
            }
        };
        new Command<>(CommandType.PING, output).encode(buf);
    }

    @Override
    public void complete() {
        if (!encoded && outbox != null) { // Lettuce queues a command for a reply before it writes it
            outbox.markOutOfStep(new IllegalStateException(getType() + " got a reply, but was never written"));
        }
        super.complete();
        if (second == null || second.isDone()) { // it has failed, and this reply is late
            answered();
        }
    }

    private void answered() {
        runOnEnd();
        if (writes != WITHDRAWN && ENDED.getAndSet(this, REPLIED) != REPLIED) {
            listener.onReply(this);
        }
    }

    @Override
    public boolean completeExceptionally(Throwable failure) {
        if (outbox != null && ended != REPLIED && isOrWrapsError(failure)) {
            outbox.markOutOfStep(failure); // even if the command is withdrawn or timed out, and no listener is told
        }
        // Not by super, which would write the message into the output, where a reply may still arrive.
        exception = failure;
        status = ST_COMPLETED;
        runOnEnd();
        if (fails()) {
            listener.onFailure(this, failure);
        }
        return true;
    }

    /** After such a failure, Lettuce may have lost count of the commands that await a reply. */
    public static boolean isOrWrapsError(Throwable failure) {
        return failure instanceof Error || failure.getCause() instanceof Error;
    }

    /** Lettuce cancels commands that it will no longer send, for instance when the connection is closed. */
    @Override
    public void cancel() {
        super.cancel();
        runOnEnd();
        if (fails()) {
            listener.onFailure(this, new CancellationException("The connection was closed"));
        }
    }

    /** Withdraws it if it is unwritten. Returns whether to report the failure: not if it was withdrawn before. */
    private boolean fails() {
        int written = WRITES.getAndUpdate(this, before -> before == 0 ? WITHDRAWN : before);
        return written != WITHDRAWN && ENDED.compareAndSet(this, OPEN, FAILED);
    }
}
