package io.redislock.spring.boot.internal;

import java.lang.reflect.Field;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.aot.hint.RuntimeHints;
import org.springframework.aot.hint.RuntimeHintsRegistrar;

/** The private fields of other libraries that the starter needs. Each is {@code null} if it is out of reach. */
public final class HiddenFields implements RuntimeHintsRegistrar {

    private static final String SEND = "org.springframework.http.server.reactive.ChannelSendOperator";

    public static final @Nullable Field REQUEST_BODY = find("reactor.netty.channel.ChannelOperations", "inbound");
    public static final @Nullable Field REQUEST_BODY_ERROR = find("reactor.netty.channel.FluxReceive", "inboundError");
    public static final @Nullable Field RESPONSE_BODY = find(SEND + "$WriteCompletionBarrier", "writeBarrier");
    public static final @Nullable Field RESPONSE_BODY_READER = find(SEND + "$WriteBarrier", "writeSubscriber");
    public static final @Nullable Field SINK_CALLBACKS =
            find("reactor.core.publisher.MonoCreate$DefaultMonoSink", "disposable");
    public static final @Nullable Field SINK_ON_DISPOSE =
            find("reactor.core.publisher.FluxCreate$SinkDisposable", "disposable");
    public static final @Nullable Field TRANSACTION_LISTENERS = find(
            "org.springframework.transaction.support.AbstractPlatformTransactionManager",
            "transactionExecutionListeners");

    public static boolean reachesRequestBody() {
        return REQUEST_BODY != null && REQUEST_BODY_ERROR != null;
    }

    @Override
    public void registerHints(RuntimeHints hints, @Nullable ClassLoader loader) {
        Stream.of(REQUEST_BODY, REQUEST_BODY_ERROR, RESPONSE_BODY, RESPONSE_BODY_READER, SINK_CALLBACKS,
                SINK_ON_DISPOSE, TRANSACTION_LISTENERS).filter(Objects::nonNull)
                .forEach(hints.reflection()::registerField);
    }

    private static @Nullable Field find(String owner, String name) {
        try {
            Field field = Class.forName(owner, false, HiddenFields.class.getClassLoader()).getDeclaredField(name);
            return field.trySetAccessible() ? field : null;
        } catch (ReflectiveOperationException | LinkageError absent) {
            return null;
        }
    }
}
