package io.redislock.testsupport;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * A throwaway PostgreSQL server on loopback, from the binaries in {@code -Dredislock.postgres}, or else from Debian's.
 * It uses only the JDK, because {@code consumers/quarkus} compiles this file without the rest of its module.
 */
public final class PostgresServer implements AutoCloseable {

    /** PostgreSQL refuses to run as root. */
    private static final boolean RUNS_AS_ROOT = "root".equals(System.getProperty("user.name"));

    private final Path binaries = binaries();
    private final Path folder = Files.createTempDirectory("redislock-postgres");
    private final String password = UUID.randomUUID().toString();
    private int port;

    public PostgresServer() throws IOException {
    }

    /** @param options for the server's command line, such as {@code -F} to go without {@code fsync} */
    public void start(String options) throws IOException {
        Path passwordFile = Files.writeString(folder.resolve("password"), password);
        if (RUNS_AS_ROOT) {
            var owner = folder.getFileSystem().getUserPrincipalLookupService().lookupPrincipalByName("nobody");
            Files.setOwner(passwordFile, owner);
            Files.setOwner(folder, owner);
        }
        // Not SCRAM, for which the R2DBC driver reads /dev/urandom on an event loop.
        run("initdb", "--pgdata=data", "--username=test", "--pwfile=password", "--auth=password", "--no-locale",
                "--encoding=UTF8", "--no-sync");
        port = freePort();
        run("pg_ctl", "start", "--pgdata=data", "--log=log", "-o", "-h 127.0.0.1 -k '' -p " + port + " " + options);
    }

    public String jdbcUrl() {
        return "jdbc:postgresql://127.0.0.1:" + port + "/postgres?user=test&password=" + password;
    }

    public String r2dbcUrl() {
        return "r2dbc:" + url();
    }

    public String url() {
        return "postgresql://test:" + password + "@127.0.0.1:" + port + "/postgres";
    }

    /** Returns one line for each row. */
    public String query(String sql) throws IOException {
        return run("psql", "--no-psqlrc", "--tuples-only", "--no-align", "--command=" + sql, url()).strip();
    }

    @Override
    public void close() throws IOException {
        if (Files.exists(folder.resolve("data/postmaster.pid"))) {
            run("pg_ctl", "stop", "--pgdata=data", "--mode=immediate");
        }
        try (Stream<Path> files = Files.walk(folder)) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                Files.delete(file);
            }
        }
    }

    public static int freePort() throws IOException {
        try (ServerSocket free = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return free.getLocalPort();
        }
    }

    private static Path binaries() throws IOException {
        String given = System.getProperty("redislock.postgres", "");
        if (!given.isEmpty()) {
            return Path.of(given).toAbsolutePath();
        }
        try (Stream<Path> versions = Files.list(Path.of("/usr/lib/postgresql"))) {
            return versions.map(version -> version.resolve("bin"))
                    .filter(bin -> Files.exists(bin.resolve("initdb")))
                    .max(Comparator.naturalOrder())
                    .orElseThrow(() -> new IOException("PostgreSQL is missing: run .ci/install"));
        }
    }

    private String run(String program, String... arguments) throws IOException {
        List<String> command = new ArrayList<>(RUNS_AS_ROOT ? List.of("setpriv", "--reuid=nobody") : List.of());
        command.add(binaries.resolve(program).toString());
        command.addAll(List.of(arguments));
        ProcessBuilder builder = new ProcessBuilder(command).directory(folder.toFile()).redirectErrorStream(true);
        builder.environment().put("HOME", folder.toString());
        Process process = builder.start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (process.onExit().join().exitValue() != 0) {
            throw new IOException(program + " failed: " + output);
        }
        return output;
    }
}
