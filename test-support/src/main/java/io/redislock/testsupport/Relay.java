package io.redislock.testsupport;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.Channel;
import io.netty.channel.EventLoop;
import io.netty.channel.socket.DuplexChannel;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.netty.Connection;

/**
 * One client connection of a {@link FaultProxy} and its own connection to the server behind ("upstream").
 *
 * <p>All state is confined to the event loop of the client connection: events of the server, of timers and of the
 * switches are handed over to it. That keeps the order and needs no lock.
 *
 * <p>When the client closes, the server still gets what the client sent, and then the end of the stream, as on a real
 * network. When the server closes, the client gets what the server sent, and then the end.
 */
final class Relay {

    private final Faults faults;
    private final Consumer<Relay> whenGone;
    private final Channel client;
    private final EventLoop loop;
    private final Lane requests;
    private final Lane replies;
    private final ErrorReplies errors = new ErrorReplies();
    /** Whether the client is a Sentinel or a replica, which come from addresses of their own. */
    private final boolean fromServer;
    private final boolean silentFromStart;

    private @Nullable Channel upstream;
    private boolean upstreamGone;
    private boolean clientGone;
    private boolean hasLostReplies;
    private boolean closed;
    private @Nullable Duration orphanFor;
    private boolean orphaned;

    Relay(Faults faults, Connection client, Consumer<Relay> whenGone) {
        this.faults = faults;
        this.whenGone = whenGone;
        this.client = client.channel();
        this.loop = this.client.eventLoop();
        // A client that has left already may have no address.
        String address = this.client.remoteAddress() instanceof InetSocketAddress from
                ? from.getAddress().getHostAddress() : "";
        this.fromServer = !address.equals(FaultProxy.HOST);
        this.requests = new Lane(loop, () -> faults.blackhole(address), faults::requestDelay);
        this.replies = new Lane(loop, () -> faults.blackhole(address), faults::replyDelay);
        this.silentFromStart = !fromServer && faults.silencesNextConnection();
        if (silentFromStart) {
            silence();
        }
    }

    /** Begins to relay. Called on the event loop of the client connection. */
    void start(Connection connection, Mono<? extends Connection> toServer) {
        replies.leadsTo(client, Channel::close);
        // A reset by the peer arrives as an error here and as the end below, which is enough.
        connection.inbound().receive().retain().subscribe(this::onRequest, reset -> {});
        client.closeFuture().addListener(end -> loop.execute(this::onClientGone));
        toServer.subscribe(
                server -> loop.execute(() -> onConnected(server)), refused -> loop.execute(this::onUpstreamGone));
    }

    EventLoop loop() {
        return loop;
    }

    /** Whether the client is still connected. May be asked from any thread. */
    boolean isOpen() {
        return client.isActive();
    }

    boolean wasSilentFromStart() {
        return silentFromStart;
    }

    private void onRequest(ByteBuf bytes) {
        requests.arrived(errors.requests(bytes, fromServer ? null : faults.errorReplies()));
        if (orphanFor != null) {
            // Not at once: the rest of a long command may follow in this turn of the event loop.
            loop.execute(this::orphan);
        }
    }

    private void onConnected(Connection server) {
        upstream = server.channel();
        if (closed) {
            upstream.close();
        }
        // Both come from the server's event loop, in order, and are handed over in that order.
        server.inbound().receive().retain().subscribe(bytes -> loop.execute(() -> onReply(bytes)), reset -> {});
        upstream.closeFuture().addListener(end -> loop.execute(this::onUpstreamGone));
        requests.leadsTo(upstream, Relay::sayEnd);
    }

    // Closes only this half, after everything that was written. If the whole connection were closed while replies are
    // on their way, a reset could overtake the requests, and the server would drop them unread.
    private static void sayEnd(Channel server) {
        server.writeAndFlush(Unpooled.EMPTY_BUFFER).addListener(written -> ((DuplexChannel) server).shutdownOutput());
    }

    private void onReply(ByteBuf bytes) {
        Faults.LostReplies lost = clientGone ? null : faults.lostRepliesOf(this);
        if (lost != null) {
            if (lost.bytesToPass() > 0) {
                replies.arrived(bytes.readRetainedSlice(Math.min(lost.bytesToPass(), bytes.readableBytes())));
            }
            bytes.release();
            hasLostReplies = true;
            if (lost.countDown()) {
                faults.forget(lost);
                cut();
            }
        } else if (hasLostReplies) { // the order was withdrawn: this reply would be taken for that of another command
            bytes.release();
            cut();
        } else if (clientGone) {
            bytes.release();
        } else {
            replies.arrived(errors.replies(bytes));
        }
    }

    private void onClientGone() {
        clientGone = true;
        replies.discard();
        faults.forgetLostRepliesOf(this);
        requests.ended();
        if (orphanFor != null) {
            orphan();
        }
        goneIfBothAre();
    }

    private void onUpstreamGone() {
        upstreamGone = true;
        requests.discard();
        replies.ended();
        goneIfBothAre();
    }

    private void goneIfBothAre() {
        if (clientGone && upstreamGone) {
            requests.discard();
            replies.discard();
            whenGone.accept(this);
        }
    }

    /** Passes on held chunks that may pass, after a switch has changed. */
    void drain() {
        requests.drain();
        replies.drain();
    }

    /** Lets nothing pass in either direction until {@link #disown}. */
    void silence() {
        requests.shut();
        replies.shut();
    }

    /** Closes both sides and drops what is held, unless this connection is, or becomes, an orphan. */
    void cut() {
        if (orphaned) {
            return;
        }
        if (orphanFor != null) {
            orphan();
        } else {
            close();
        }
    }

    /** Makes this connection an orphan as soon as it holds a request, see {@link FaultProxy#orphanRequests}. */
    void orphanWithin(Duration later) {
        if (orphaned || clientGone) {
            return;
        }
        orphanFor = later;
        if (requests.isHolding()) {
            orphan();
        } else {
            requests.shut();
        }
    }

    private void orphan() {
        Duration later = orphanFor;
        if (later == null || orphaned) {
            return;
        }
        orphaned = true;
        requests.openIn(later);
        client.close();
    }

    /** Undoes {@link #silence} and {@link #orphanWithin}. An orphan is closed, and its held requests are dropped. */
    void disown() {
        orphanFor = null;
        if (orphaned) {
            close();
        } else {
            requests.open();
            replies.open();
        }
    }

    /** Closes both sides and drops what is held. */
    void close() {
        closed = true;
        requests.discard();
        replies.discard();
        client.close();
        if (upstream != null) {
            upstream.close();
        }
    }
}
