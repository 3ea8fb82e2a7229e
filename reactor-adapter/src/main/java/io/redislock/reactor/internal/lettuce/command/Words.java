package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.ProtocolKeyword;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import java.util.List;

/**
 * The arguments of a command. {@link CommandArgs} wraps each one, and encodes keys and values through a temporary
 * buffer, so it is built only for those who look at a command: tracing, listeners and logs.
 */
final class Words {

    private static final int CRLF = '\r' << 8 | '\n';

    private final String[] words;
    private final int firstKey;
    private final int keys;

    private Words(String[] words, int firstKey, int keys) {
        this.words = words;
        this.firstKey = firstKey;
        this.keys = keys;
    }

    /** The first, if there is one, is the key. */
    static Words of(String... words) {
        return new Words(words, 0, 1);
    }

    static Words ofScript(String script, String key, List<String> companions, String[] values) {
        int keys = 1 + companions.size();
        String[] words = new String[2 + keys + values.length];
        words[0] = script;
        words[1] = keys == 1 ? "1" : Integer.toString(keys);
        words[2] = key;
        for (int i = 0; i < companions.size(); i++) {
            words[3 + i] = companions.get(i);
        }
        System.arraycopy(values, 0, words, 2 + keys, values.length);
        return new Words(words, 2, keys);
    }

    CommandArgs<String, String> toArgs() {
        CommandArgs<String, String> args = new CommandArgs<>(StringCodec.UTF8);
        for (int i = 0; i < words.length; i++) {
            if (i < firstKey) {
                args.add(words[i]);
            } else if (i < firstKey + keys) {
                args.addKey(words[i]);
            } else {
                args.addValue(words[i]);
            }
        }
        return args;
    }

    /** Writes the whole command in RESP. */
    void encode(ProtocolKeyword type, ByteBuf out) {
        byte[] name = type.getBytes();
        header('*', 1 + words.length, out);
        header('$', name.length, out);
        out.writeBytes(name).writeShort(CRLF);
        for (String word : words) {
            int bytes = ByteBufUtil.utf8Bytes(word);
            header('$', bytes, out);
            ByteBufUtil.reserveAndWriteUtf8(out, word, bytes);
            out.writeShort(CRLF);
        }
    }

    private static void header(char kind, int number, ByteBuf out) {
        digits(number, out.writeByte(kind));
        out.writeShort(CRLF);
    }

    private static void digits(int number, ByteBuf out) {
        if (number >= 10) {
            digits(number / 10, out);
        }
        out.writeByte('0' + number % 10);
    }
}
