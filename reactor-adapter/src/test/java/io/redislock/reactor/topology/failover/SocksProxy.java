package io.redislock.reactor.topology.failover;

import io.lettuce.core.resource.NettyCustomizer;
import io.netty.channel.Channel;
import io.netty.handler.proxy.Socks4ProxyHandler;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** A SOCKS4 proxy to the ports of this machine, and the customizer that makes a client use it. */
final class SocksProxy implements NettyCustomizer, AutoCloseable {

    private static final byte[] GRANTED = {0, 0x5a, 0, 0, 0, 0, 0, 0};
    /** Version, command, port, address and an empty user name. */
    private static final int REQUEST_LENGTH = 9;

    private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
    private final ExecutorService threads = Executors.newCachedThreadPool();

    SocksProxy() throws IOException {
        threads.submit(this::serve);
    }

    private long serve() throws IOException {
        try (Socket client = listener.accept()) {
            threads.submit(this::serve);
            int port = ByteBuffer.wrap(client.getInputStream().readNBytes(REQUEST_LENGTH)).getChar(2);
            Socket server = new Socket(listener.getInetAddress(), port);
            client.getOutputStream().write(GRANTED);
            threads.submit(() -> relay(server, client));
            return relay(client, server);
        }
    }

    private static long relay(Socket from, Socket to) throws IOException {
        try (to) {
            return from.getInputStream().transferTo(to.getOutputStream());
        }
    }

    @Override
    public void afterChannelInitialized(Channel channel) {
        channel.pipeline().addFirst(new Socks4ProxyHandler(listener.getLocalSocketAddress()));
    }

    @Override
    public void close() throws IOException {
        listener.close();
        threads.shutdown();
    }
}
