package io.redislock.reactor.connecting;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;

/** A relay that stops reading requests when told to. Unlike a {@code FaultProxy}, it makes the client's writes wait. */
final class StallingRelay implements AutoCloseable {

    private static final int UNLIMITED = 1 << 29;

    private final ServerSocket listener = new ServerSocket();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final List<Socket> sockets = new CopyOnWriteArrayList<>();
    private final Semaphore requestBytes = new Semaphore(UNLIMITED, true);

    StallingRelay(int serverPort, int socketBuffer) throws IOException {
        listener.setReceiveBufferSize(socketBuffer);
        listener.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
        threads.submit(() -> {
            while (true) {
                Socket client = listener.accept();
                client.setSoLinger(true, 0);
                Socket server = new Socket(InetAddress.getLoopbackAddress(), serverPort);
                sockets.addAll(List.of(client, server));
                threads.submit(() -> copy(client, server, requestBytes));
                threads.submit(() -> copy(server, client, new Semaphore(UNLIMITED)));
            }
        });
    }

    int port() {
        return listener.getLocalPort();
    }

    void stallAfter(int bytes) {
        requestBytes.drainPermits();
        requestBytes.release(bytes);
    }

    void resume() {
        requestBytes.release(UNLIMITED);
    }

    void resetConnections() throws IOException {
        for (Socket socket : sockets) {
            socket.close();
        }
    }

    private static Void copy(Socket from, Socket to, Semaphore allowance) throws IOException, InterruptedException {
        byte[] chunk = new byte[1024];
        try (from; to) {
            to.setTcpNoDelay(true);
            for (int read = from.getInputStream().read(chunk); read > 0; read = from.getInputStream().read(chunk)) {
                allowance.acquire(read);
                to.getOutputStream().write(chunk, 0, read);
            }
        }
        return null;
    }

    @Override
    public void close() throws IOException {
        listener.close();
        resetConnections();
        threads.shutdownNow();
    }
}
