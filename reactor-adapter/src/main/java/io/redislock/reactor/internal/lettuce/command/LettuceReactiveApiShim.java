package io.redislock.reactor.internal.lettuce.command;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.api.reactive.RedisReactiveCommands;
import io.lettuce.core.pubsub.StatefulRedisPubSubConnection;
import io.lettuce.core.pubsub.api.reactive.RedisPubSubReactiveCommands;
import io.lettuce.core.tracing.TraceContext;
import io.lettuce.core.tracing.TraceContextProvider;
import java.util.function.Function;
import reactor.core.publisher.Mono;

/**
 * The entry points to Lettuce's reactive API. Lettuce 7.9 deprecates these methods, but 6.6 lacks their successors, so
 * all calls to them are kept in this class.
 */
@SuppressWarnings("deprecation")
public final class LettuceReactiveApiShim {

    private LettuceReactiveApiShim() {
    }

    /** Throws a {@link LinkageError} if Lettuce is older than 6.6, or lacks a method that this class calls. */
    public static void verifyMethodsExist() {
        LettuceReactiveApiShim.<ClientOptions>requireMethodLinks(ClientOptions::getReplayFilter);
        LettuceReactiveApiShim.<StatefulRedisConnection<?, ?>>requireMethodLinks(StatefulRedisConnection::reactive);
        LettuceReactiveApiShim.<StatefulRedisPubSubConnection<?, ?>>requireMethodLinks(
                StatefulRedisPubSubConnection::reactive);
        LettuceReactiveApiShim.<TraceContextProvider>requireMethodLinks(TraceContextProvider::getTraceContextLater);
    }

    private static <T> void requireMethodLinks(Function<T, ?> method) {
        // The JVM looked the method up when the caller created the reference to it.
    }

    /** Lettuce may silently resend these commands after a reconnect, so use them only where that does not matter. */
    public static RedisReactiveCommands<String, String> commandsOf(StatefulRedisConnection<String, String> connection) {
        return connection.reactive();
    }

    public static RedisPubSubReactiveCommands<String, String> pubSubCommandsOf(
            StatefulRedisPubSubConnection<String, String> connection) {
        return connection.reactive();
    }

    public static Mono<TraceContext> traceContext(TraceContextProvider provider) {
        return provider.getTraceContextLater();
    }
}
