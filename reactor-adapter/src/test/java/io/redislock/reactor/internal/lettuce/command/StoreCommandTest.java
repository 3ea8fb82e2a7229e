package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.output.CommandOutput;
import io.lettuce.core.protocol.RedisCommand;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;

/** An acquisition is two commands. What Lettuce does to one of them alone must not hide what the server did. */
class StoreCommandTest {

    private final List<String> ends = new ArrayList<>();
    private final StoreCommand<Long> acquisition = StoreRequest.acquire("key", "ours", "1000")
            .command(new StoreCommand.Listener<>() {

                @Override
                public void onReply(StoreCommand<Long> command) {
                    ends.add((command.isWhole() ? "whole " : "torn ") + command.get());
                }

                @Override
                public void onFailure(StoreCommand<Long> command, Throwable failure) {
                    ends.add(failure.toString());
                }
            });
    private final List<RedisCommand<String, String, ?>> sent = new ArrayList<>();

    {
        acquisition.addTo(sent);
    }

    private String write(int part) {
        ByteBuf written = Unpooled.buffer();
        sent.get(part).encode(written);
        return written.toString(StandardCharsets.US_ASCII);
    }

    private void answer(int part, long value) {
        CommandOutput<String, String, ?> output = sent.get(part).getOutput();
        if (part == 0) {
            output.set((ByteBuffer) null);
        } else {
            output.set(value);
        }
        sent.get(part).complete();
    }

    @Test
    void endsWhenBothAreAnswered() {
        write(0);
        write(1);
        answer(0, 0);
        assertThat(ends).isEmpty();
        answer(1, 1000);

        assertThat(ends).containsExactly("whole -3");
    }

    /** Lettuce had found that it was not done, and then wrote it; the second one it found done. */
    @Test
    void pingIsWrittenInPlaceOfOneThatWasWithdrawnAtTheLastMoment() {
        assertThat(acquisition.withdraw()).isTrue();
        assertThat(write(0)).isEqualTo("*1\r\n$4\r\nPING\r\n");
        assertThat(sent.get(1).isDone()).isTrue();
        answer(0, 0);

        assertThat(ends).isEmpty();
    }

    @Test
    void isTornWhenTheConnectionBrokeBetweenTheReplies() {
        write(0);
        write(1);
        answer(0, 0);
        write(1);
        answer(1, 1000);

        assertThat(ends).containsExactly("torn -3");
    }

    /** The client's replay filter has dropped the command that writes. */
    @Test
    void isTornWhenOnlyTheSecondIsAnswered() {
        write(0);
        write(1);
        answer(1, -2);

        assertThat(ends).containsExactly("torn 0");
    }
}
