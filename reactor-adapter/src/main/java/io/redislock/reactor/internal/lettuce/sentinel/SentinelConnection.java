package io.redislock.reactor.internal.lettuce.sentinel;

import io.lettuce.core.RedisChannelHandler;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisConnectionStateListener;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.CommandOutput;
import io.lettuce.core.output.MapOutput;
import io.lettuce.core.output.ValueListOutput;
import io.redislock.reactor.internal.lettuce.socket.ConnectAttempt;
import io.redislock.reactor.internal.lettuce.socket.Sockets;
import io.redislock.reactor.internal.time.TimeSource;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.stream.Stream;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/**
 * A connection to one Sentinel that reports failures only to its caller, and keeps Lettuce from logging them. It
 * connects as if to an ordinary Redis server, because Lettuce's {@code connectSentinel} methods log every failure. It
 * closes when the socket breaks, because Lettuce logs failed automatic reconnects.
 */
public final class SentinelConnection implements RedisConnectionStateListener {

    private final StatefulRedisConnection<String, String> connection;
    private final String primaryName;
    private final Duration timeout;
    private final Mono<Void> closing;

    private SentinelConnection(StatefulRedisConnection<String, String> connection, String primaryName,
            Duration timeout) {
        this.connection = connection;
        this.primaryName = primaryName;
        this.timeout = timeout;
        this.closing = Mono.defer(() -> Sockets.closeConnection(connection)).onErrorComplete().cache();
        connection.addListener(this);
    }

    /**
     * Closes the connection when {@code use} has ended.
     *
     * @param uri the URI of the primary, which lists this Sentinel
     * @param timeout the time limit for connecting, and for each query
     */
    static <T> Flux<T> withConnection(RedisClient client, RedisURI uri, RedisURI sentinel, Duration timeout,
            Function<SentinelConnection, Publisher<T>> use) {
        Mono<StatefulRedisConnection<String, String>> connecting = Sockets.closeIfCancelled(() -> {
            RedisURI address = buildSentinelUri(uri, sentinel, timeout);
            return ConnectAttempt.connect(client, address, () -> client.connectAsync(StringCodec.UTF8, address));
        });
        return Flux.usingWhen(
                connecting.map(opened -> new SentinelConnection(opened, uri.getSentinelMasterId(), timeout)),
                use,
                // The close is not awaited, because it may never finish.
                used -> Mono.fromRunnable(used::close));
    }

    /** As in Lettuce, the Sentinel keeps its own credentials and TLS settings. */
    public static RedisURI buildSentinelUri(RedisURI uri, RedisURI sentinel, Duration timeout) {
        RedisURI address = RedisURI.builder(sentinel).withDatabase(0).withTimeout(timeout).build();
        address.setClientName(uri.getClientName());
        if (uri.getLibraryName() != null) {
            address.setLibraryName(uri.getLibraryName());
        }
        address.setLibraryVersion(uri.getLibraryVersion());
        return address;
    }

    /** The leader of a failover lists the old primary even with the new epoch, but already announces the new one. */
    Mono<SentinelReport> queryPrimaryState() {
        return withTimeout(Mono.defer(() -> sendSentinelCommand("MASTER", new MapOutput<>(StringCodec.UTF8))))
                .flatMap(master -> {
                    SentinelReport listed = SentinelReport.parse(master);
                    return listed.host().isEmpty() || master.getOrDefault("flags", "").contains("failover")
                            ? queryAnnouncedAddress().map(listed::withAddressOf) : Mono.just(listed);
                });
    }

    /** Needs only the permission that Lettuce itself needs. Emits nothing if the Sentinel names no primary. */
    Mono<SentinelReport> queryAnnouncedAddress() {
        return withTimeout(Mono.defer(() ->
                sendSentinelCommand("GET-MASTER-ADDR-BY-NAME", new ValueListOutput<>(StringCodec.UTF8))))
                .filter(named -> named.size() == 2)
                .map(named -> SentinelReport.ofAddress(named.get(0), Integer.parseInt(named.get(1))));
    }

    /** Emits all addresses that the primary's host could resolve to, or nothing if the Sentinel names no primary. */
    public Mono<List<SocketAddress>> queryPrimaryAddresses() {
        return queryAnnouncedAddress().flatMap(named ->
                withTimeout(ConnectAttempt.runOnConnectThread(() -> resolveAddresses(named.host(), named.port()))));
    }

    static boolean isUnmonitored(Throwable failure) {
        return String.valueOf(failure.getMessage()).startsWith("ERR No such master");
    }

    boolean isOpen() {
        return connection.isOpen();
    }

    /** Starts closing at once, without waiting for a subscriber. */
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
     * The query may still fail after the timeout, and Reactor would log that as a dropped error. {@code materialize()}
     * wraps the failure in a value, which Reactor drops silently.
     */
    private <T> Mono<T> withTimeout(Mono<T> reply) {
        return reply.materialize()
                .timeout(timeout,
                        Mono.error(() -> new TimeoutException("No answer within " + timeout.toMillis() + " ms")),
                        TimeSource.SYSTEM.timerScheduler())
                .<T>dematerialize();
    }

    /** The client's resolver is applied before DNS, because it may map the address to another. This may block. */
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
