package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.protocol.CommandHandler;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.redislock.reactor.internal.lettuce.command.StoreCommand;
import java.util.NoSuchElementException;
import java.util.function.Consumer;

/**
 * Reports an {@code Error} while replies are read. Lettuce then fails the oldest command without consuming its reply,
 * which shifts all later replies. That command cannot be relied on to report it: it may be one of Lettuce's own, or lie
 * in a wrapper that has timed out, and passes nothing on.
 */
public final class ReadErrorReporter extends ChannelInboundHandlerAdapter {

    private final ChannelHandlerContext lettuce;
    private final Consumer<Throwable> onError;

    private ReadErrorReporter(ChannelHandlerContext lettuce, Consumer<Throwable> onError) {
        this.lettuce = lettuce;
        this.onError = onError;
    }

    /** The {@code onError} runs on the event loop, before Lettuce handles the error. */
    public static void installOn(Channel channel, Consumer<Throwable> onError) {
        ChannelHandlerContext lettuce = channel.pipeline().context(CommandHandler.class);
        try {
            if (lettuce != null && channel.pipeline().get(ReadErrorReporter.class) == null) {
                channel.pipeline().addBefore(lettuce.name(), null, new ReadErrorReporter(lettuce, onError));
            }
        } catch (NoSuchElementException closedMeanwhile) {
            // Nothing more is read.
        }
    }

    /** Netty passes an error to the handler that it has called. The direct call makes that this one. */
    @Override
    public void channelRead(ChannelHandlerContext context, Object input) throws Exception {
        ((CommandHandler) lettuce.handler()).channelRead(lettuce, input);
    }

    @Override
    public void exceptionCaught(ChannelHandlerContext context, Throwable failure) {
        if (StoreCommand.isOrWrapsError(failure) && !((CommandHandler) lettuce.handler()).getStack().isEmpty()) {
            onError.accept(failure);
        }
        context.fireExceptionCaught(failure);
    }
}
