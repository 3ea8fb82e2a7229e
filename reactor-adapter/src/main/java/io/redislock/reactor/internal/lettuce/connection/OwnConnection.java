package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.RedisConnectionException;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.codec.StringCodec;
import io.redislock.reactor.internal.lettuce.command.Redirection;
import io.redislock.reactor.internal.lettuce.command.Refusal;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import reactor.core.Exceptions;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** One connection, to a Redis or to the primary of several. */
public final class OwnConnection extends OwnConnections {

    /** How long a server may take to accept a further connection. Others are tried meanwhile. */
    private static final Duration PATIENCE = Duration.ofSeconds(2);

    /** Never set. It is written to find out whether a server accepts writes. */
    public static final String UNUSED_KEY = "redislock:never-set";

    private final RedisClient client;
    private final List<RedisURI> uris;
    private final String unusedKey;

    /**
     * @param uris of which one leads to the primary; none for the address that the client was made for
     * @param unusedKey that is never set, and that the library may write
     */
    public OwnConnection(RedisClient client, List<RedisURI> uris, String unusedKey) {
        super(client);
        this.client = client;
        this.uris = uris;
        this.unusedKey = unusedKey;
    }

    @Override
    public Mono<Connections> connecting(Consumer<StatefulRedisConnection<String, String>> opened) {
        return (switch (uris.size()) {
            // Only the blocking connect knows the client's own address.
            case 0 -> Mono.fromCallable(() -> client.connect(StringCodec.UTF8));
            case 1 -> Mono.fromCompletionStage(() -> client.connectAsync(StringCodec.UTF8, uris.get(0)));
            default -> primary().map(Primary::connection);
        }).map(connection -> connections(opened, connection));
    }

    /** Connects when the first command is sent. */
    public Connections connectingLater(Consumer<StatefulRedisConnection<String, String>> opened) {
        return Connections.toPrimary(primary().map(Primary::connection).doOnNext(opened), client.getOptions());
    }

    private Connections connections(Consumer<StatefulRedisConnection<String, String>> opened,
            StatefulRedisConnection<String, String> first) {
        opened.accept(first);
        return Connections.toPrimary(first, primary().map(Primary::connection).doOnNext(opened));
    }

    // ---- the primary among several addresses, or behind one that may have changed ---------------------------------

    /**
     * A further connection, which leads to a primary. Fails when there is none. A cancelled one is closed, so an
     * operator that can drop a value must not follow.
     */
    public Mono<Primary> primary() {
        return closed(OwnConnection::close, null, this::search);
    }

    /** Not to be cancelled. */
    private Mono<Primary> search() {
        return Mono.defer(() -> {
            List<RedisURI> addresses = uris.isEmpty() ? List.of(addressOf(client)) : uris;
            AtomicBoolean found = new AtomicBoolean();
            return Flux.fromIterable(addresses)
                    .flatMapDelayError(uri -> closed(OwnConnection::close, null, () -> primaryAt(uri, true))
                            .filter(primary -> isFirst(found, primary)), addresses.size(), 1)
                    .next()
                    .onErrorMap(Exceptions::isMultiple, OwnConnection::noneOfThem);
        });
    }

    private static void close(Primary primary) {
        primary.connection().closeAsync();
    }

    /** Reactor's own error for several says only that there were several. */
    private static Throwable noneOfThem(Throwable failures) {
        RedisConnectionException none = new RedisConnectionException(Exceptions.unwrapMultiple(failures).stream()
                .map(Throwable::getMessage)
                .distinct() // nodes of a Cluster lead to the same master
                .collect(Collectors.joining("; ")));
        none.addSuppressed(failures);
        return none;
    }

    private static boolean isFirst(AtomicBoolean found, Primary primary) {
        if (found.compareAndSet(false, true)) {
            return true;
        }
        close(primary);
        return false;
    }

    /** @param follows whether to go where the server, a node of a Cluster, says that the key is */
    private Mono<Primary> primaryAt(RedisURI uri, boolean follows) {
        return Mono.fromCompletionStage(() -> client.connectAsync(StringCodec.UTF8, impatient(uri)))
                .subscribeOn(Schedulers.boundedElastic()) // resolving a name may block, and Lettuce takes locks
                .flatMap(connection -> acceptsWrites(connection, uri)
                        .timeout(PATIENCE)
                        .thenReturn(new Primary(Redirection.address(uri), connection))
                        .doOnError(failure -> connection.closeAsync()))
                .doOnNext(primary -> primary.connection().setTimeout(uri.getTimeout()))
                .onErrorResume(failure -> follows && Redirection.isMoved(failure.getCause()),
                        moved -> primaryAt(Redirection.uri(moved.getCause(), uri), false));
    }

    /** Tries a write that changes nothing. The role of a server does not say that it accepts writes. */
    private Mono<Void> acceptsWrites(StatefulRedisConnection<String, String> connection, RedisURI uri) {
        return Mono.fromCompletionStage(() -> connection.async().del(unusedKey))
                .then()
                .onErrorResume(RedisCommandExecutionException.class, error -> Refusal.isOne(error.getMessage())
                        || Redirection.isMoved(error)
                        ? Mono.error(new RedisConnectionException(uri + " refuses writes", error)) : Mono.empty());
    }

    /** The same address with {@link #PATIENCE}: Lettuce gives a server that accepts a connection and is silent 60 s. */
    private static RedisURI impatient(RedisURI uri) {
        RedisURI.Builder copy = RedisURI.builder(uri).withTimeout(PATIENCE);
        if (uri.getSentinelMasterId() != null) {
            copy.withSentinelMasterId(uri.getSentinelMasterId());
            uri.getSentinels().forEach(sentinel ->
                    copy.withSentinel(RedisURI.builder(sentinel).withTimeout(PATIENCE).build()));
        }
        return copy.build();
    }

    private static RedisURI addressOf(RedisClient client) {
        return (RedisURI) HiddenField.SERVER_URI.of(client, "the address of the client: give the builder a uri, so "
                + "that a connection that no longer leads to the primary can be replaced");
    }
}
