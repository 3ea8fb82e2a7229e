package io.redislock.spring.boot.transactions;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

import org.springframework.util.FileSystemUtils;

/** A throwaway PostgreSQL server on loopback, started from installed binaries. */
final class PostgresServer implements AutoCloseable {

    /** PostgreSQL refuses to run as root. */
    private static final boolean RUNS_AS_ROOT = "root".equals(System.getProperty("user.name"));

    private final Path binaries;
    private final Path folder = Files.createTempDirectory("redislock-postgres");
    private final String password = UUID.randomUUID().toString();

    PostgresServer(Path binaries) throws IOException {
        this.binaries = binaries.toAbsolutePath();
    }

    /** Starts the server with these command-line options, and returns its R2DBC URL. */
    String start(String options) throws IOException {
        Path passwordFile = Files.writeString(folder.resolve("password"), password);
        if (RUNS_AS_ROOT) {
            var owner = folder.getFileSystem().getUserPrincipalLookupService().lookupPrincipalByName("nobody");
            Files.setOwner(passwordFile, owner);
            Files.setOwner(folder, owner);
        }
        run("initdb", "--username=test", "--pwfile=password", "--auth=scram-sha-256", "--no-locale", "--no-sync");
        int port;
        try (ServerSocket free = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            port = free.getLocalPort();
        }
        run("pg_ctl", "start", "--log=log", "-o", "-h 127.0.0.1 -k '' -p " + port + " " + options);
        return "r2dbc:postgresql://test:" + password + "@127.0.0.1:" + port + "/postgres";
    }

    @Override
    public void close() throws IOException {
        if (Files.exists(folder.resolve("data/postmaster.pid"))) {
            run("pg_ctl", "stop", "--mode=immediate");
        }
        FileSystemUtils.deleteRecursively(folder);
    }

    private void run(String program, String... arguments) throws IOException {
        List<String> command = new ArrayList<>(RUNS_AS_ROOT ? List.of("setpriv", "--reuid=nobody") : List.of());
        command.addAll(List.of(binaries.resolve(program).toString(), "--pgdata=data"));
        command.addAll(List.of(arguments));
        Process process = new ProcessBuilder(command).directory(folder.toFile()).redirectErrorStream(true).start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (process.onExit().join().exitValue() != 0) {
            throw new IOException(command + " failed: " + output);
        }
    }
}
