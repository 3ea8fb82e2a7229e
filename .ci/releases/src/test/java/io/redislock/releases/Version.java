package io.redislock.releases;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The published jars of a release, or of the current code. */
record Version(String name, List<Path> jars) {

    static Version current() {
        return new Version("current", ownClassPath().filter(Version::isPublished).toList());
    }

    /** The releases that {@code .ci/compatibility} has built. */
    static List<Version> releases() throws IOException {
        List<Version> releases = new ArrayList<>();
        for (String commit : Files.readAllLines(Path.of("commits.txt"))) {
            try (Stream<Path> jars = Files.list(Path.of("target/jars", commit))) {
                releases.add(new Version(commit.substring(0, 7), jars.toList()));
            }
        }
        return releases;
    }

    /** Whether it has readers, permits and the queue between processes. */
    boolean sharesAndQueues() {
        return !name.equals("cb78e67");
    }

    /** Whether it writes and reads the notes that name a lock's holder. */
    boolean namesHolders() {
        return sharesAndQueues() && !name.equals("53df8da");
    }

    boolean claimsTicks() {
        return namesHolders() && !name.equals("1aded86");
    }

    /** Whether a claim has two keys, and is provisional until the work begins. This is data format 5. */
    boolean takesTicksOver() {
        return claimsTicks() && !name.equals("d682bdb");
    }

    /** The class path of these tests, with this version in place of the current one. */
    String classPath() {
        return Stream.concat(jars.stream(), ownClassPath().filter(entry -> !isPublished(entry)))
                .map(Path::toString)
                .collect(Collectors.joining(File.pathSeparator));
    }

    private static Stream<Path> ownClassPath() {
        return Stream.of(System.getProperty("java.class.path").split(File.pathSeparator)).map(Path::of);
    }

    private static boolean isPublished(Path entry) {
        return entry.getFileName().toString().matches("reactive-redis-lock-(?!test-support).*\\.jar");
    }

    @Override
    public String toString() {
        return name;
    }
}
