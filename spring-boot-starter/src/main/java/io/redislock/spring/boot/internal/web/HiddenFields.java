package io.redislock.spring.boot.internal.web;

import java.lang.reflect.Field;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.aot.hint.RuntimeHints;
import org.springframework.aot.hint.RuntimeHintsRegistrar;
import org.springframework.http.server.reactive.ChannelSendOperator;

/** The fields of Reactor Netty and Spring that this package needs. Each is {@code null} if it is out of reach. */
public final class HiddenFields implements RuntimeHintsRegistrar {

    private static final String SEND = ChannelSendOperator.class.getName();

    static final @Nullable Field REQUEST_BODY = find("reactor.netty.channel.ChannelOperations", "inbound");
    static final @Nullable Field REQUEST_BODY_ERROR = find("reactor.netty.channel.FluxReceive", "inboundError");
    static final @Nullable Field RESPONSE_BODY = find(SEND + "$WriteCompletionBarrier", "writeBarrier");
    static final @Nullable Field RESPONSE_BODY_READER = find(SEND + "$WriteBarrier", "writeSubscriber");

    @Override
    public void registerHints(RuntimeHints hints, @Nullable ClassLoader loader) {
        Stream.of(REQUEST_BODY, REQUEST_BODY_ERROR, RESPONSE_BODY, RESPONSE_BODY_READER).filter(Objects::nonNull)
                .forEach(hints.reflection()::registerField);
    }

    private static @Nullable Field find(String owner, String name) {
        try {
            Field field = Class.forName(owner, false, ChannelSendOperator.class.getClassLoader())
                    .getDeclaredField(name);
            return field.trySetAccessible() ? field : null;
        } catch (ReflectiveOperationException absent) {
            return null;
        }
    }
}
