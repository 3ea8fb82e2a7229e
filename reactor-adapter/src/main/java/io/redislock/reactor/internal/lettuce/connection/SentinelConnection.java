package io.redislock.reactor.internal.lettuce.connection;

import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.CommandOutput;
import io.lettuce.core.output.MapOutput;
import io.lettuce.core.output.ValueListOutput;
import io.redislock.reactor.internal.time.TimeSource;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.stream.Stream;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * A connection to one Sentinel that reports failures only to its caller, and keeps Lettuce from logging them. It avoids
 * two sources of warnings:
 * <ul>
 * <li>Lettuce's {@code connectSentinel} methods log every failure to connect. This class therefore connects to the
 *     Sentinel as if it were an ordinary Redis server.
 * <li>Lettuce logs failed automatic reconnects. This class therefore closes the connection when the socket breaks, so
 *     that Lettuce does not reconnect.
 * </ul>
 */
final class SentinelConnection implements RedisConnectionStateListener {

    private final StatefulRedisConnection<String, String> connection;
    private final String primaryName;
    private final Duration timeout;
    private final Mono<Void> closing;

    private SentinelConnection(StatefulRedisConnection<String, String> connection, String primaryName,
            Duration timeout) {
        this.connection = connection;
        this.primaryName = primaryName;
        this.timeout = timeout;
        this.closing = Mono.defer(() -> RedisEndpointConnector.closeConnection(connection)).onErrorComplete().cache();
        connection.addListener(this);
    }

    /**
     * Connects to a Sentinel, emits what {@code use} emits, and closes the connection when {@code use} has ended.
     *
     * @param uri the URI of the primary, which lists this Sentinel
     * @param timeout the time limit for connecting, and for each query
     */
    static <T> Flux<T> withConnection(RedisClient client, RedisURI uri, RedisURI sentinel, Duration timeout,
            Function<SentinelConnection, Publisher<T>> use) {
        Mono<StatefulRedisConnection<String, String>> connecting = RedisEndpointConnector.closeIfCancelled(() -> {
            RedisURI address = buildSentinelUri(uri, sentinel, timeout);
            return ConnectAttempt.connect(client, address, () -> client.connectAsync(StringCodec.UTF8, address));
        });
        return Flux.usingWhen(
                connecting.map(opened -> new SentinelConnection(opened, uri.getSentinelMasterId(), timeout)),
                use,
                // The close is not awaited, because it may never finish.
                used -> Mono.fromRunnable(used::close));
    }

    /**
     * Builds the URI for connecting to a Sentinel. As in Lettuce, the Sentinel keeps its own credentials and TLS
     * settings, while the client name and the library's name and version come from the primary's URI.
     */
    private static RedisURI buildSentinelUri(RedisURI uri, RedisURI sentinel, Duration timeout) {
        RedisURI address = RedisURI.builder(sentinel).withDatabase(0).withTimeout(timeout).build();
        address.setClientName(uri.getClientName());
        if (uri.getLibraryName() != null) {
            address.setLibraryName(uri.getLibraryName());
        }
        address.setLibraryVersion(uri.getLibraryVersion());
        return address;
    }

    /** Emits the fields of the Sentinel's reply to {@code SENTINEL MASTER}, which include the configuration epoch. */
    Mono<Map<String, String>> queryPrimaryState() {
        return withTimeout(Mono.defer(() -> sendSentinelCommand("MASTER", new MapOutput<>(StringCodec.UTF8))));
    }

    /**
     * Queries the Sentinel for the primary's host and port, and emits all addresses that Lettuce could resolve them to.
     * Completes empty if the Sentinel names no primary.
     */
    Mono<List<SocketAddress>> queryPrimaryAddresses() {
        return withTimeout(Mono.defer(() ->
                sendSentinelCommand("GET-MASTER-ADDR-BY-NAME", new ValueListOutput<>(StringCodec.UTF8)))
                .filter(named -> named.size() == 2)
                .flatMap(named -> ConnectAttempt.runOnConnectThread(() ->
                        resolveAddresses(named.get(0), Integer.parseInt(named.get(1))))));
    }

    boolean isOpen() {
        return connection.isOpen();
    }

    /**
     * Starts closing the connection, unless that has begun, and returns a {@code Mono} that completes when it is
     * closed.
     */
    Mono<Void> close() {
        closing.subscribe();
        return closing;
    }

    @Override
    public void onRedisDisconnected(RedisChannelHandler<?, ?> handler) {
        close();
    }

    private <T> Mono<T> sendSentinelCommand(String subcommand, CommandOutput<String, String, T> output) {
        UntracedSentinelCommand<T> command = new UntracedSentinelCommand<>(subcommand, primaryName, output);
        connection.dispatch(command);
        return command.reply();
    }

    /**
     * Applies the timeout to a Sentinel query. The query itself may still fail after the timeout has fired, and Reactor
     * would log that failure as a dropped error. {@code materialize()} prevents this by wrapping the failure in a
     * value, which Reactor drops silently.
     */
    private <T> Mono<T> withTimeout(Mono<T> reply) {
        return reply.materialize()
                .timeout(timeout,
                        Mono.error(() -> new TimeoutException("No answer within " + timeout.toMillis() + " ms")),
                        TimeSource.SYSTEM.timerScheduler())
                .dematerialize();
    }

    /**
     * Returns all socket addresses of a host and port. The Lettuce client's resolver is applied first, because it may
     * map them to another address, and the resulting host is then looked up in DNS. This may block.
     */
    private List<SocketAddress> resolveAddresses(String host, int port) throws UnknownHostException {
        SocketAddress mapped = connection.getResources().socketAddressResolver().resolve(RedisURI.create(host, port));
        if (!(mapped instanceof InetSocketAddress inet)) {
            return List.of(mapped);
        }
        return Stream.of(InetAddress.getAllByName(inet.getHostString()))
                .<SocketAddress>map(each -> new InetSocketAddress(each, inet.getPort()))
                .toList();
    }
}
