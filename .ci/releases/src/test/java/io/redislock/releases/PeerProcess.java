package io.redislock.releases;

import io.redislock.testsupport.Await;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** A {@link Peer} or {@link JobPeer} in a JVM of its own, on one version of the library. */
final class PeerProcess {

    private final Version version;
    private final Path log;
    private final Process process;
    private final PrintWriter commands;

    PeerProcess(Version version, String redisUri) throws IOException {
        this(version, redisUri, false);
    }

    /** @param cluster whether the server is a Cluster of one node */
    PeerProcess(Version version, String redisUri, boolean cluster) throws IOException {
        this(version, Peer.class, redisUri, Boolean.toString(cluster));
    }

    PeerProcess(Version version, Class<?> application, String redisUri, String setting) throws IOException {
        this.version = version;
        log = Path.of("target", application.getSimpleName() + "-" + version + ".log").toAbsolutePath();
        process = new ProcessBuilder(Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", version.classPath(),
                application.getName(), redisUri, setting)
                .redirectError(log.toFile())
                .start();
        commands = new PrintWriter(process.outputWriter(), true);
    }

    Version version() {
        return version;
    }

    long pid() {
        return process.pid();
    }

    String call(Object... words) {
        send(words);
        return reply();
    }

    void send(Object... words) {
        commands.println(Stream.of(words).map(Object::toString).collect(Collectors.joining(" ")));
    }

    String reply() {
        Await.within(Await.PATIENCE, () -> hasReply() || !process.isAlive());
        if (!hasReply()) {
            stop(); // else each later test would wait for it too
            throw new AssertionError("No reply from " + version + ", see " + log);
        }
        return process.inputReader().lines().findFirst().orElseThrow();
    }

    private boolean hasReply() {
        try {
            return process.isAlive() && process.inputReader().ready();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    void stop() {
        process.destroyForcibly().onExit().join();
    }

    @Override
    public String toString() {
        return version.name();
    }
}
