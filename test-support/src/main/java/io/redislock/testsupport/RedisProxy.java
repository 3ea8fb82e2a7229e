package io.redislock.testsupport;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** HAProxy or Twemproxy, as installed on this machine, on a loopback port in front of servers of the tests. */
public final class RedisProxy implements AutoCloseable {

    private static final String HOST = "127.0.0.1";

    private final List<Integer> ports;
    private final Path folder;
    private final Process process;
    private final DeathWatch watch;

    /** @param ports the first is the one for clients */
    private RedisProxy(List<Integer> ports, String config, String program, String... arguments) {
        Path binary = locate(program)
                .orElseThrow(() -> new IllegalStateException(program + " is not installed: see .ci/install"));
        this.ports = ports;
        try {
            folder = OwnerOnlyFolder.fresh("redislock-proxy");
            Files.writeString(folder.resolve("config"), config);
            Path log = folder.resolve("log");
            process = new ProcessBuilder(Stream.concat(Stream.of(binary.toString()), Stream.of(arguments)).toList())
                    .directory(folder.toFile()).redirectErrorStream(true).redirectOutput(log.toFile()).start();
            watch = DeathWatch.over(process, folder);
            if (!Await.within(Await.PATIENCE, () -> hasEnded() || RedisPing.isListening(HOST, ports.get(0)))
                    || hasEnded()) {
                String said = Files.readString(log);
                close();
                throw new IllegalStateException(program + " did not start:\n" + said);
            }
        } catch (IOException e) {
            throw new UncheckedIOException("Could not start " + program, e);
        }
    }

    /** Whether the tests of a program run: it is installed, or {@code REDISLOCK_PROXIES} is {@code required}. */
    public static boolean isExpected(String program) {
        return locate(program).isPresent() || "required".equals(System.getenv("REDISLOCK_PROXIES"));
    }

    /** Gives each connection to the next server, whatever its role. */
    public static RedisProxy haproxy(List<? extends RedisServer> servers) {
        return haproxy(servers, 0);
    }

    /** @param connectionsPerSecond how many it accepts, while the others wait in a queue; zero for no limit */
    public static RedisProxy haproxy(List<? extends RedisServer> servers, int connectionsPerSecond) {
        int port = FreePort.find();
        String config = """
                global
                  maxconn 200
                  nbthread 1
                listen redis
                  bind %s:%s
                  backlog 4096
                  rate-limit sessions %s
                  balance roundrobin
                  timeout connect 30s
                  timeout client 10m
                  timeout server 10m
                """.formatted(HOST, port, connectionsPerSecond) + servers.stream()
                .map(server -> "  server s" + server.port() + " " + server.host() + ":" + server.port() + "\n")
                .collect(Collectors.joining());
        return new RedisProxy(List.of(port), config, "haproxy", "-db", "-f", "config");
    }

    /** Twemproxy, which speaks RESP2 and hangs up on a command that it does not know. */
    public static RedisProxy nutcracker(RedisServer server) {
        return nutcracker(server, Duration.ofMinutes(10));
    }

    /** @param timeout after which it answers with an error, and closes its connection to the server */
    public static RedisProxy nutcracker(RedisServer server, Duration timeout) {
        int port = FreePort.find();
        int statistics = FreePort.find();
        String config = """
                locks:
                  listen: %s:%s
                  redis: true
                  timeout: %s
                  servers:
                    - %s:%s:1
                """.formatted(HOST, port, timeout.toMillis(), server.host(), server.port());
        return new RedisProxy(List.of(port, statistics), config, "nutcracker", "-c", "config", "-o", "log", "-p", "pid",
                "-a", HOST, "-s", Integer.toString(statistics));
    }

    private static Optional<Path> locate(String program) {
        return Stream.of((System.getenv("PATH") + File.pathSeparator + "/usr/sbin").split(File.pathSeparator))
                .map(directory -> Path.of(directory, program).toAbsolutePath())
                .filter(Files::isExecutable)
                .findFirst();
    }

    private boolean hasEnded() {
        return !process.isAlive();
    }

    public int port() {
        return ports.get(0);
    }

    public String uri() {
        return "redis://" + HOST + ":" + port();
    }

    @Override
    public void close() {
        watch.dismiss();
        process.destroyForcibly();
        Await.until("the proxy has ended", this::hasEnded);
        OwnerOnlyFolder.delete(folder);
        ports.forEach(FreePort::release);
    }
}
