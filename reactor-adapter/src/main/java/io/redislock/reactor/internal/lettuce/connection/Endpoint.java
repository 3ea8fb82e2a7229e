package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.RedisCommandTimeoutException;
import io.lettuce.core.RedisConnectionException;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.StatefulConnection;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.api.reactive.RedisReactiveCommands;
import io.lettuce.core.codec.StringCodec;
import io.redislock.internal.protocol.WireText;
import io.redislock.reactor.internal.lettuce.command.ReactiveApi;
import io.redislock.reactor.internal.lettuce.command.Redirection;
import io.redislock.reactor.internal.operator.MonoDiscardOnCancel;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.util.context.ContextView;

/**
 * Opens connections to one URI. A connection that arrives after a cancel is closed, so an operator that can drop a
 * value must not follow.
 */
public final class Endpoint {

    final RedisClient client;
    final RedisURI uri;
    final SentinelRanking sentinels;
    private final ConnectTimeout timeout;
    private final boolean pubSub;

    public Endpoint(RedisClient client, RedisURI uri) {
        this(client, uri, new ConnectTimeout(uri.getTimeout()), new SentinelRanking(client, uri), false);
    }

    private Endpoint(RedisClient client, RedisURI uri, ConnectTimeout timeout, SentinelRanking sentinels,
            boolean pubSub) {
        this.client = client;
        this.uri = uri;
        this.timeout = timeout;
        this.sentinels = sentinels;
        this.pubSub = pubSub;
    }

    /** The same endpoint, whose connections are Pub/Sub connections. */
    public Endpoint forPubSub() {
        return new Endpoint(client, uri, timeout, sentinels, true);
    }

    /** Connects within the timeout of the URI, whatever the role of the server. */
    Mono<StatefulRedisConnection<String, String>> connect() {
        return closedOnCancel(() -> open(uri.getTimeout()));
    }

    /** One of repeated attempts to connect, see {@link ConnectTimeout}. Fails unless the server accepts writes. */
    public Mono<StatefulRedisConnection<String, String>> tryPrimary(String unusedKey) {
        return closedOnCancel(() -> timeout.limit(limit -> probed(open(limit), unusedKey, limit)));
    }

    /** The same for an attempt that is not repeated, and so gets the timeout of the URI. */
    Mono<StatefulRedisConnection<String, String>> awaitPrimary(String unusedKey) {
        return closedOnCancel(() -> probed(open(timeout.longest()), unusedKey, timeout.longest()));
    }

    /** The same for the server that the Sentinels named last; empty if there is none, or it is no primary. */
    Mono<StatefulRedisConnection<String, String>> tryLastReported(String unusedKey) {
        Duration limit = timeout.longest();
        return closedOnCancel(() -> probed(Mono.defer(() -> Mono.justOrEmpty(sentinels.lastReported(limit)))
                .flatMap(this::open), unusedKey, limit).onErrorComplete());
    }

    /** Runs a command on a temporary connection. */
    public <T> Mono<T> query(Function<RedisReactiveCommands<String, String>, Mono<T>> command) {
        return timeout.limit(limit -> Mono.usingWhen(closedOnCancel(() -> open(limit)),
                connection -> within(limit, command.apply(ReactiveApi.of(connection))),
                connection -> Mono.fromRunnable(() -> close(connection))));
    }

    private Mono<StatefulRedisConnection<String, String>> probed(Mono<StatefulRedisConnection<String, String>> opening,
            String unusedKey, Duration limit) {
        return opening.timed().flatMap(opened -> within(limit, WriteProbe.run(ReactiveApi.of(opened.get()), unusedKey))
                .onErrorMap(RedisCommandExecutionException.class,
                        refusal -> new RedisConnectionException(nameOf(uri) + " refuses writes", refusal))
                .doOnError(failure -> close(opened.get()))
                .thenReturn(opened.get())
                .timed()
                .map(probed -> {
                    timeout.measured(opened.elapsed(), probed.elapsed());
                    probed.get().setTimeout(uri.getTimeout());
                    return probed.get();
                }));
    }

    private Mono<StatefulRedisConnection<String, String>> open(Duration limit) {
        return sentinels.ranked(limit).flatMap(ranked -> open(copy(uri, ranked, limit)));
    }

    private Mono<StatefulRedisConnection<String, String>> open(RedisURI address) {
        return pubSub
                ? Mono.from(Dialing.connect(client, address,
                        () -> client.connectPubSubAsync(StringCodec.UTF8, address)))
                : Dialing.connect(client, address, () -> client.connectAsync(StringCodec.UTF8, address));
    }

    private <T> Mono<T> within(Duration limit, Mono<T> reply) {
        return reply.timeout(limit, Mono.error(() ->
                new RedisCommandTimeoutException(nameOf(uri) + " did not answer within " + limit.toMillis() + " ms")),
                Time.SYSTEM.timers());
    }

    /** Not {@code RedisURI.toString()}, which blocks until it has the credentials. */
    static String nameOf(RedisURI uri) {
        if (uri.getSentinelMasterId() != null) {
            return "The primary of " + WireText.shown(uri.getSentinelMasterId());
        }
        return uri.getSocket() != null ? uri.getSocket() : Redirection.address(uri);
    }

    static RedisURI copy(RedisURI uri, List<RedisURI> sentinels, Duration limit) {
        RedisURI.Builder copy = RedisURI.builder(uri).withTimeout(limit);
        if (uri.getSentinelMasterId() != null) {
            copy.withSentinelMasterId(uri.getSentinelMasterId());
        }
        sentinels.forEach(sentinel -> copy.withSentinel(RedisURI.builder(sentinel).withTimeout(limit).build()));
        RedisURI built = copy.build();
        for (int i = 0; i < sentinels.size(); i++) {
            built.getSentinels().get(i).applySsl(sentinels.get(i)); // the builder gave them the primary's TLS settings
        }
        return built;
    }

    static Mono<StatefulRedisConnection<String, String>> closedOnCancel(
            Supplier<Mono<StatefulRedisConnection<String, String>>> opening) {
        return closedOnCancel(Endpoint::close, null, opening);
    }

    /** A connection, or what is made of it, that is closed when it comes after a cancel. */
    public static <T> Mono<T> closedOnCancel(Consumer<? super T> closing, @Nullable Scheduler scheduler,
            Supplier<Mono<T>> opening) {
        return new MonoDiscardOnCancel<>(() -> new MonoDiscardOnCancel.Source<>() {

            @Override
            public Mono<T> run() {
                return opening.get();
            }

            @Override
            public void abandon(T unwanted, ContextView context) {
                closing.accept(unwanted);
            }
        }, scheduler);
    }

    /** Begins to close, and returns what completes when that is done. */
    public static Mono<Void> close(StatefulConnection<String, String> connection) {
        // The shutdown of the client may have come first, and Lettuce warns of a second close.
        return isClosed(connection) ? Mono.empty() : Mono.fromFuture(connection.closeAsync(), true);
    }

    static boolean isClosed(@Nullable StatefulConnection<String, String> connection) {
        return connection instanceof RedisChannelHandler<?, ?> handler && handler.isClosed();
    }
}
