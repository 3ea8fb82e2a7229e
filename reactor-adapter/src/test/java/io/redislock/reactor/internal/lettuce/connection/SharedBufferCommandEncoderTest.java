package io.redislock.reactor.internal.lettuce.connection;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.protocol.Command;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.CommandEncoder;
import io.lettuce.core.protocol.CommandType;
import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelOutboundHandlerAdapter;
import io.netty.channel.ChannelPromise;
import io.netty.channel.embedded.EmbeddedChannel;
import io.netty.handler.codec.EncoderException;
import io.redislock.reactor.support.BufferLeakCheck;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

class SharedBufferCommandEncoderTest {

    @RegisterExtension
    final BufferLeakCheck buffers = new BufferLeakCheck();

    private final EmbeddedChannel channel = new EmbeddedChannel(new CommandEncoder());
    private final List<Throwable> reported = new ArrayList<>();
    private Consumer<Throwable> onFailure = reported::add;

    @BeforeEach
    void install() {
        buffers.watch(channel);
        SharedBufferCommandEncoder.installOn(channel, failure -> onFailure.accept(failure));
        channel.runPendingTasks();
    }

    @Test
    void commandsOfOneFlushShareABuffer() {
        List<ChannelFuture> writes = List.of(channel.write(get("a")), channel.write(get("b")));
        assertThat(writes).noneMatch(ChannelFuture::isDone);

        channel.flush().writeAndFlush(get("c"));

        assertThat(sent(channel)).containsExactly(encoded("a") + encoded("b"), encoded("c"));
        assertThat(writes).allMatch(ChannelFuture::isSuccess);
    }

    @Test
    void largeValueEndsItsBuffer() {
        String large = "x".repeat(100_000);

        channel.writeOutbound(get("a"), get(large), get("b"));

        assertThat(sent(channel)).containsExactly(encoded("a") + encoded(large), encoded("b"));
    }

    @Test
    void everyFlushSendsTheSameBytesAsLettuce() {
        Random random = new Random(1);
        EmbeddedChannel lettuce = new EmbeddedChannel(new CommandEncoder());
        for (int flush = 0; flush < 50; flush++) {
            Object[] messages = Stream.generate(() -> get("é".repeat(random.nextInt(1 << random.nextInt(15)))))
                    .map(command -> random.nextInt(5) == 0 ? List.of(command, get("second")) : command)
                    .limit(random.nextInt(12)).toArray();

            channel.writeOutbound(messages);
            lettuce.writeOutbound(messages);

            assertThat(String.join("", sent(channel))).as("flush %d", flush).isEqualTo(String.join("", sent(lettuce)));
        }
    }

    @Test
    void anotherEncoderIsLeftAlone() {
        CommandEncoder custom = new CommandEncoder() { };
        EmbeddedChannel customized = new EmbeddedChannel(custom);

        SharedBufferCommandEncoder.installOn(customized, reported::add);
        customized.runPendingTasks();

        assertThat(customized.pipeline().toMap().values()).containsExactly(custom);
    }

    @Test
    void flushFromAnotherThreadDuringTheInstallationIsNotLost() {
        EmbeddedChannel fresh = new EmbeddedChannel(new CommandEncoder());
        SharedBufferCommandEncoder.installOn(fresh, reported::add);
        // The tasks that Netty queues for another thread. Lettuce's encoder ignores a flush, so Netty skips it.
        fresh.eventLoop().execute(() -> fresh.pipeline().write(get("a")));
        fresh.eventLoop().execute(() -> fresh.unsafe().flush());

        fresh.runPendingTasks();

        assertThat(sent(fresh)).containsExactly(encoded("a"));
    }

    @Test
    void closeFailsTheOpenBufferBeforeLettuceReplaysItsQueue() {
        ChannelFuture unflushed = channel.write(get("a"));
        List<Throwable> causes = new ArrayList<>();
        channel.pipeline().addLast(new ChannelInboundHandlerAdapter() {
            @Override
            public void channelInactive(ChannelHandlerContext context) {
                causes.add(unflushed.cause());
                causes.add(context.write(get("late")).cause());
            }
        });

        channel.close();

        assertThat(causes).hasSize(2).allMatch(ClosedChannelException.class::isInstance);
        assertThat(sent(channel)).isEmpty();
        assertThat(reported).isEmpty();
    }

    @Test
    void socketFailureIsLeftToLettuce() {
        IOException reset = new IOException("Connection reset");
        interceptNextBuffer(write -> write.setFailure(reset));

        List<ChannelFuture> writes = List.of(channel.write(get("a")), channel.writeAndFlush(get("b")));

        assertThat(writes).extracting(ChannelFuture::cause).containsOnly(reset);
        assertThat(reported).isEmpty();
    }

    static Stream<Throwable> failures() {
        return Stream.of(new IllegalStateException(), new StackOverflowError());
    }

    @ParameterizedTest
    @MethodSource("failures")
    void nothingIsSentAfterAHalfEncodedCommand(Throwable failure) {
        channel.write(get("a"));

        assertThat(channel.write(unencodable(failure)).cause()).isInstanceOf(EncoderException.class).hasCause(failure);

        assertReportedAndSilent(failure);
    }

    @ParameterizedTest
    @MethodSource("failures")
    void nothingIsSentAfterARejectedBuffer(Throwable failure) {
        interceptNextBuffer(write -> raise(failure));

        channel.writeAndFlush(get("a"));

        assertReportedAndSilent(failure);
    }

    @ParameterizedTest
    @MethodSource("failures")
    void nothingIsSentAfterABufferThatFailsLater(Throwable failure) {
        List<ChannelPromise> pending = new ArrayList<>();
        interceptNextBuffer(pending::add);
        channel.writeAndFlush(get("a"));
        channel.write(get("b"));

        pending.get(0).setFailure(failure);

        assertReportedAndSilent(failure);
    }

    @Test
    void flushRepeatsAReportThatOverflowedTheStack() {
        Error failure = new InternalError();
        onFailure = first -> raise(new StackOverflowError());
        channel.write(unencodable(failure));
        onFailure = reported::add;

        channel.flush();

        assertReportedAndSilent(failure);
    }

    private void assertReportedAndSilent(Throwable failure) {
        assertThat(reported).containsOnly(failure);
        channel.writeAndFlush(get("later"));
        assertThat(sent(channel)).isEmpty();
    }

    private void interceptNextBuffer(Consumer<ChannelPromise> instead) {
        channel.pipeline().addFirst(new ChannelOutboundHandlerAdapter() {
            @Override
            public void write(ChannelHandlerContext context, Object bytes, ChannelPromise promise) {
                context.pipeline().remove(this);
                ((ByteBuf) bytes).release();
                instead.accept(promise);
            }
        });
    }

    private static Command<String, String, String> get(String key) {
        return new Command<>(CommandType.GET, null, new CommandArgs<>(StringCodec.UTF8).addKey(key));
    }

    private static Command<String, String, String> unencodable(Throwable failure) {
        return new Command<>(CommandType.GET, null) {
            @Override
            public void encode(ByteBuf bytes) {
                bytes.writeByte('*');
                raise(failure);
            }
        };
    }

    private static void raise(Throwable failure) {
        if (failure instanceof Error error) {
            throw error;
        }
        throw (RuntimeException) failure;
    }

    private static String encoded(String key) {
        return "*2\r\n$3\r\nGET\r\n$" + key.length() + "\r\n" + key + "\r\n";
    }

    private static List<String> sent(EmbeddedChannel on) {
        List<String> texts = new ArrayList<>();
        for (ByteBuf bytes = on.readOutbound(); bytes != null; bytes = on.readOutbound()) {
            texts.add(bytes.toString(UTF_8));
            bytes.release();
        }
        return texts;
    }
}
