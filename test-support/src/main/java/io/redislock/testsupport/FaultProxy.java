package io.redislock.testsupport;

import io.netty.channel.Channel;
import io.netty.channel.FixedRecvByteBufAllocator;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.URISyntaxException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.reactivestreams.Publisher;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;
import reactor.netty.DisposableServer;
import reactor.netty.NettyInbound;
import reactor.netty.resources.LoopResources;
import reactor.netty.tcp.TcpClient;
import reactor.netty.tcp.TcpServer;

/**
 * A network between a client and a server that fails on command: a TCP relay on 127.0.0.1 with switches.
 *
 * <p>A <em>chunk</em> below is what one read from a socket gave, at most 64 KiB. For a client that sends one command
 * and waits, it is one command or one reply. Within a direction, order is kept with all switches. The end of a
 * connection also comes after the bytes before it.
 *
 * <p>The switches may be set from any thread. When a method returns, the connections follow it. Only on a thread that
 * must not block (an event loop, a parallel scheduler) does it return earlier.
 *
 * <p>The proxy accepts connections even if the server behind it does not, and closes them when it finds out.
 */
public final class FaultProxy implements AutoCloseable {

    static final String HOST = "127.0.0.1";

    private static final Duration BOUND = Duration.ofSeconds(10);

    private static final int CHUNK = 64 * 1024;

    // The same for all proxies of a JVM, with daemon threads, and apart from those of the client under test.
    private static final LoopResources LOOPS = LoopResources.create("fault-proxy", 2, true);

    private final Faults faults = new Faults();
    private final Set<Relay> relays = ConcurrentHashMap.newKeySet();
    private final AtomicLong accepted = new AtomicLong();
    private final URI server;
    private final DisposableServer listener;

    private volatile TcpClient toServer;
    private volatile boolean closed;

    private FaultProxy(URI server, String host, int port) {
        this.server = server;
        // Plain NIO everywhere, so that all platforms behave alike.
        toServer = TcpClient.newConnection()
                .host(host)
                .port(port)
                .runOn(LOOPS, false)
                .doOnChannelInit((observer, channel, remote) -> readWholeChunks(channel));
        listener = TcpServer.create()
                .host(HOST)
                .port(0)
                .runOn(LOOPS, false)
                .doOnChannelInit((observer, channel, remote) -> readWholeChunks(channel))
                .handle((in, out) -> relay(in))
                .bindNow(BOUND);
    }

    /** A proxy in front of this server. */
    public static FaultProxy to(RedisServer server) {
        return new FaultProxy(URI.create(server.uri()), server.host(), server.port());
    }

    /** A proxy in front of the server at this address. */
    public static FaultProxy to(String host, int port) {
        return new FaultProxy(URI.create("redis://" + host + ":" + port), host, port);
    }

    /** The address to connect to, 127.0.0.1. */
    public String host() {
        return HOST;
    }

    /** The port to connect to. */
    public int port() {
        return ((InetSocketAddress) listener.address()).getPort();
    }

    /** The server's URI, including a password and a database, with the proxy's address. */
    public String uri() {
        try {
            return new URI(server.getScheme(), server.getUserInfo(), HOST, port(),
                    server.getPath(), server.getQuery(), null).toString();
        } catch (URISyntaxException e) {
            throw new IllegalStateException("From a valid URI comes a valid one", e);
        }
    }

    /** How many clients are connected now. */
    public int connections() {
        return (int) relays.stream().filter(Relay::isOpen).count();
    }

    /** How many connections were relayed since the start. Refused ones do not count. */
    public long accepted() {
        return accepted.get();
    }

    /**
     * Closes every current client connection and its connection to the server at once. What is held is lost, except
     * the requests that {@link #orphanRequests} is to deliver late.
     */
    public void cut() {
        onEach(Relay::cut);
    }

    /** New connections go to this server, as when a DNS name moves. Existing ones stay. */
    public void leadTo(RedisServer other) {
        leadTo(other.host(), other.port());
    }

    /** New connections go to this address. Existing ones stay. */
    public void leadTo(String host, int port) {
        toServer = toServer.host(host).port(port);
    }

    /** Whether new connections are closed at once, without reaching the server. Existing ones stay. */
    public void refuse(boolean refuse) {
        faults.refusing(refuse);
    }

    /**
     * Holds each chunk from client to server for this long. This includes chunks that are held already: a shorter delay
     * lets them pass earlier, and {@link Duration#ZERO} at once.
     */
    public void delayRequests(Duration delay) {
        faults.requestDelay(delay);
        onEach(Relay::drain);
    }

    /** As {@link #delayRequests}, for the direction from server to client. */
    public void delayReplies(Duration delay) {
        faults.replyDelay(delay);
        onEach(Relay::drain);
    }

    /**
     * While on, nothing passes in either direction, and neither side notices when the other closes. When switched off,
     * everything that was held is delivered in order. New connections are accepted and held as well.
     */
    public void blackhole(boolean on) {
        faults.blackhole(on);
        onEach(Relay::drain);
    }

    /**
     * As {@link #blackhole}, only for the connections that are open now, until {@link #reset()}. Those that are opened
     * later work.
     */
    public void silence() {
        onEach(Relay::silence);
    }

    /**
     * As {@link #silence}, for new connections, as a load balancer with a dead target would. The Sentinels and replicas
     * of a {@link RedisNode} are spared.
     *
     * @param chosen is asked once for each new connection, on any of the proxy's threads
     */
    public void silenceNew(BooleanSupplier chosen) {
        faults.silencing(chosen);
    }

    /** How many of the clients that {@link #silenceNew} has chosen are still connected. */
    public int silencedConnections() {
        return (int) relays.stream().filter(relay -> relay.isOpen() && relay.wasSilentFromStart()).count();
    }

    /** As {@link #blackhole}, only for clients that connect from this address. */
    void blackholeFrom(String address, boolean on) {
        faults.blackholeFrom(address, on);
        onEach(Relay::drain);
    }

    /**
     * Lets requests pass, discards the next chunks from the server and at the last of them cuts that connection: the
     * commands ran, their replies are lost. Happens once, to the first connection that gets a reply; the others go on.
     *
     * @param replies how many chunks to discard before the cut; 0 switches this off
     */
    public void cutOnNextReply(int replies) {
        faults.loseReplies(replies);
    }

    /** As {@link #cutOnNextReply} for one chunk, of which the client still gets this many bytes. */
    public void cutInNextReply(int bytes) {
        faults.loseReplyAfter(bytes);
    }

    /**
     * Answers some commands with an error, as a proxy does that has trouble with its server. The Sentinels and replicas
     * of a {@link RedisNode} are spared.
     *
     * @param passOn whether the server runs the command all the same
     * @param command is asked once for each command, with its words separated by spaces, on any of the proxy's threads
     */
    public void answerWithError(String error, boolean passOn, Predicate<String> command) {
        faults.errorReplies(new ErrorReplies.Order(passOn, words -> command.test(words) ? '-' + error : null));
    }

    /**
     * Answers some commands in place of the server, which does not get them.
     *
     * @param replyTo is given the words of each command, and returns a RESP line such as {@code :-2}, or {@code null}
     *     to leave the command to the server
     */
    public void answerWith(Function<String, @Nullable String> replyTo) {
        faults.errorReplies(new ErrorReplies.Order(false, replyTo));
    }

    /** Whether a connection has lost a reply by {@link #cutOnNextReply}, and is to lose more before it is cut. */
    boolean isLosingReplies() {
        return faults.isLosingReplies();
    }

    /**
     * Makes late copies of requests. The requests of all connections that are open now are held from here on. As soon
     * as such a connection has a held request, or at {@link #cut()}, its client side is closed and its server side
     * stays open. This much later the held requests reach the server. Their replies are discarded. Connections that are
     * opened after this call work normally.
     */
    public void orphanRequests(Duration later) {
        onEach(relay -> relay.orphanWithin(later));
    }

    /**
     * Switches everything off. What delays, the black hole and silence held is delivered. Requests that
     * {@link #orphanRequests} has not delivered yet are dropped, so that no old request arrives after this.
     */
    public void reset() {
        faults.reset();
        onEach(relay -> {
            relay.disown();
            relay.drain();
        });
    }

    /** Stops listening and closes all connections, orphaned ones too. Closing twice is the same as once. */
    @Override
    public void close() {
        closed = true;
        if (Schedulers.isInNonBlockingThread()) {
            listener.dispose();
        } else {
            listener.disposeNow(BOUND);
        }
        onEach(Relay::close);
    }

    // One read must get everything that the peer wrote at once. The default begins at 2 KiB, less than a script with
    // its arguments: an orphaned request would be cut in two. (Not by ChannelOption: Netty 4.2 renamed that one.)
    private static void readWholeChunks(Channel channel) {
        channel.config().setRecvByteBufAllocator(new FixedRecvByteBufAllocator(CHUNK));
    }

    private Publisher<Void> relay(NettyInbound in) {
        in.withConnection(client -> {
            if (faults.refusing() || closed) {
                client.channel().close();
                return;
            }
            Relay relay = new Relay(faults, client, relays::remove);
            relays.add(relay);
            accepted.incrementAndGet();
            relay.start(client, toServer.connect());
            if (closed) {
                relay.close();   // close() may have missed this connection
            }
        });
        // The relay closes the connection, not the completion of this publisher.
        return Mono.never();
    }

    private void onEach(Consumer<Relay> action) {
        List<Future<?>> done = new ArrayList<>();
        for (Relay relay : relays) {
            done.add(relay.loop().submit(() -> action.accept(relay)));
        }
        if (Schedulers.isInNonBlockingThread()) {
            return;
        }
        try {
            for (Future<?> each : done) {
                each.get(BOUND.toSeconds(), TimeUnit.SECONDS);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("Interrupted while a switch was being set", e);
        } catch (ExecutionException | TimeoutException e) {
            throw new IllegalStateException("A connection did not follow a switch", e);
        }
    }
}
