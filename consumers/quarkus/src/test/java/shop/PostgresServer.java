package shop;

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

/** A throwaway PostgreSQL server on loopback, started from Debian's binaries. */
final class PostgresServer implements AutoCloseable {

    /** PostgreSQL refuses to run as root. */
    private static final boolean RUNS_AS_ROOT = "root".equals(System.getProperty("user.name"));

    private final Path binaries = binaries();
    private final Path folder = Files.createTempDirectory("redislock-postgres");
    private final String password = UUID.randomUUID().toString();
    private int port;

    PostgresServer() throws IOException {
    }

    void start() throws IOException {
        Path passwordFile = Files.writeString(folder.resolve("password"), password);
        if (RUNS_AS_ROOT) {
            var owner = folder.getFileSystem().getUserPrincipalLookupService().lookupPrincipalByName("nobody");
            Files.setOwner(passwordFile, owner);
            Files.setOwner(folder, owner);
        }
        run("initdb", "--pgdata=data", "--username=test", "--pwfile=password", "--auth=scram-sha-256", "--no-locale",
                "--encoding=UTF8", "--no-sync");
        port = freePort();
        run("pg_ctl", "start", "--pgdata=data", "--log=log", "-o", "-h 127.0.0.1 -k '' -F -p " + port);
    }

    String url() {
        return "postgresql://test:" + password + "@127.0.0.1:" + port + "/postgres";
    }

    /** Returns one line for each row. */
    String query(String sql) throws IOException {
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

    static int freePort() throws IOException {
        try (ServerSocket free = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return free.getLocalPort();
        }
    }

    private static Path binaries() throws IOException {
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
