package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.protocol.CommandEncoder;
import io.lettuce.core.protocol.RedisCommand;
import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelPromise;
import io.netty.handler.codec.EncoderException;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Encodes the commands of one flush into one buffer. Lettuce's encoder takes a pooled buffer for each command, which
 * Netty must allocate, queue and free. The bytes and their order stay the same, but writes that share a buffer succeed
 * or fail together, so a command can be answered before its write has ended. Used on the event loop only.
 *
 * <p>Lettuce queues a command for a reply before it is encoded. If its bytes were lost and later ones were sent, it
 * would get another command's reply. So after any failure but the socket's own, nothing more is sent, and the owner is
 * told to replace the connection. The writes are left pending, or Lettuce would retry them here; {@link StoreCall}
 * sends copies on the next connection. Only a command that could not be encoded fails, as it might break that one too.
 */
final class SharedBufferCommandEncoder extends ChannelDuplexHandler {

    private static final int INITIAL_BYTES = 1024;
    /** A buffer is passed on at this size, so that a large value is not copied to make room for the next command. */
    private static final int FULL_BYTES = 8192;

    private record Batch(List<ChannelPromise> writes, ByteBuf bytes) {
    }

    private final Consumer<Throwable> onFailure;
    private @Nullable Batch open;
    /** Set before any call is made about it, because the stack may be full. */
    private @Nullable Throwable failure;

    private SharedBufferCommandEncoder(Consumer<Throwable> onFailure) {
        this.onFailure = onFailure;
    }

    /** Does nothing unless the channel has Lettuce's own encoder. The {@code onFailure} may run more than once. */
    static void installOn(Channel channel, Consumer<Throwable> onFailure) {
        // From another thread, the replacement would leave the channel without an encoder for a moment.
        executeOnEventLoop(channel, () -> {
            ChannelHandlerContext present = channel.pipeline().context(CommandEncoder.class);
            if (present != null && present.handler().getClass() == CommandEncoder.class) {
                channel.pipeline().replace(present.name(), present.name(), new SharedBufferCommandEncoder(onFailure));
                // A flush that another thread has already queued skips this handler, but its writes do not.
                executeOnEventLoop(channel, channel::flush);
            }
        });
    }

    private static void executeOnEventLoop(Channel channel, Runnable task) {
        try {
            channel.eventLoop().execute(task);
        } catch (RejectedExecutionException shutDown) {
            // Nothing more is written.
        }
    }

    @Override
    public void write(ChannelHandlerContext context, Object message, ChannelPromise promise) {
        if (failure != null) {
            return;
        }
        Batch batch = open;
        try {
            if (batch == null) {
                batch = new Batch(new ArrayList<>(), context.alloc().ioBuffer(INITIAL_BYTES));
                open = batch;
            }
            encode(message, batch.bytes);
            batch.writes.add(promise);
            if (batch.bytes.readableBytes() >= FULL_BYTES || !context.channel().isActive()) {
                passOn(context);
            }
        } catch (RuntimeException | Error thrown) {
            failure = thrown;
            discardAndReport(thrown);
            throw new EncoderException(thrown);
        }
    }

    private static void encode(Object message, ByteBuf bytes) {
        if (message instanceof RedisCommand<?, ?, ?> command) {
            command.encode(bytes);
        } else if (message instanceof Collection<?> commands) {
            commands.forEach(command -> encode(command, bytes));
        }
    }

    @Override
    public void flush(ChannelHandlerContext context) {
        if (failure == null) {
            passOn(context);
            context.flush();
        } else {
            discardAndReport(failure); // a full stack may have stopped the first report
        }
    }

    /** Lettuce is about to replay its queue. A write that failed after that would be replayed a second time. */
    @Override
    public void channelInactive(ChannelHandlerContext context) {
        Batch batch = open;
        if (batch != null) {
            open = null;
            batch.bytes.release();
            endWrites(batch, context.newFailedFuture(new ClosedChannelException()));
        }
        context.fireChannelInactive();
    }

    private void passOn(ChannelHandlerContext context) {
        Batch batch = open;
        if (batch == null) {
            return;
        }
        open = null;
        try {
            ChannelFuture written = context.write(batch.bytes);
            if (written.isDone()) {
                endWrites(batch, written); // not in a listener, whose errors Netty only logs
            } else {
                written.addListener(done -> endWrites(batch, written));
            }
        } catch (RuntimeException | Error thrown) {
            failure = thrown;
            discardAndReport(thrown); // but not this batch, which Netty may own by now
        }
    }

    private void endWrites(Batch batch, ChannelFuture written) {
        Throwable cause = written.cause();
        if (cause == null) {
            batch.writes.forEach(ChannelPromise::trySuccess);
        } else if (cause instanceof IOException || !written.channel().isActive()) {
            batch.writes.forEach(write -> write.tryFailure(cause));
        } else {
            failure = cause;
            discardAndReport(cause);
        }
    }

    private void discardAndReport(Throwable cause) {
        Batch batch = open;
        open = null;
        if (batch != null) {
            batch.bytes.release();
        }
        onFailure.accept(cause);
    }
}
