package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.ProtocolKeyword;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import java.util.List;

/**
 * The arguments of a command, as plain strings that are encoded directly in RESP. That is cheaper than Lettuce's
 * {@link CommandArgs}, which wraps each argument and encodes keys and values through a temporary buffer. A
 * {@code CommandArgs} is built only when tracing, a listener or a log inspects the command.
 */
record RespArguments(String[] arguments, int firstKeyIndex, int keyCount) {

    private static final int CRLF = '\r' << 8 | '\n';

    /** The first argument, if there is one, is the command's key. */
    static RespArguments of(String... arguments) {
        return new RespArguments(arguments, 0, 1);
    }

    static RespArguments ofScript(String script, String key, List<String> companions, String[] values) {
        int keys = 1 + companions.size();
        String[] arguments = new String[2 + keys + values.length];
        arguments[0] = script;
        arguments[1] = keys == 1 ? "1" : Integer.toString(keys);
        arguments[2] = key;
        for (int i = 0; i < companions.size(); i++) {
            arguments[3 + i] = companions.get(i);
        }
        System.arraycopy(values, 0, arguments, 2 + keys, values.length);
        return new RespArguments(arguments, 2, keys);
    }

    CommandArgs<String, String> toCommandArgs() {
        CommandArgs<String, String> args = new CommandArgs<>(StringCodec.UTF8);
        for (int i = 0; i < arguments.length; i++) {
            if (i < firstKeyIndex) {
                args.add(arguments[i]);
            } else if (i < firstKeyIndex + keyCount) {
                args.addKey(arguments[i]);
            } else {
                args.addValue(arguments[i]);
            }
        }
        return args;
    }

    void encode(ProtocolKeyword type, ByteBuf out) {
        byte[] name = type.getBytes();
        writeHeader('*', 1 + arguments.length, out);
        writeHeader('$', name.length, out);
        out.writeBytes(name).writeShort(CRLF);
        for (String argument : arguments) {
            int bytes = ByteBufUtil.utf8Bytes(argument);
            writeHeader('$', bytes, out);
            ByteBufUtil.reserveAndWriteUtf8(out, argument, bytes);
            out.writeShort(CRLF);
        }
    }

    private static void writeHeader(char kind, int number, ByteBuf out) {
        writeDigits(number, out.writeByte(kind));
        out.writeShort(CRLF);
    }

    private static void writeDigits(int number, ByteBuf out) {
        if (number >= 10) {
            writeDigits(number / 10, out);
        }
        out.writeByte('0' + number % 10);
    }
}
