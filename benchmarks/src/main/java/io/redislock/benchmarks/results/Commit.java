package io.redislock.benchmarks.results;

import java.io.IOException;
import java.net.URISyntaxException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Asks Git which commit is checked out. The answer is {@code unknown} outside a clone, or if Git is not installed. */
final class Commit {

    private static final String UNKNOWN = "unknown";

    private Commit() {
    }

    static String ofThisProgram() {
        try {
            // The code is in benchmarks/target/benchmarks.jar or benchmarks/target/classes.
            Path code = Path.of(Commit.class.getProtectionDomain().getCodeSource().getLocation().toURI());
            return of(code.resolve("../../..").normalize());
        } catch (URISyntaxException notAPath) {
            return UNKNOWN;
        }
    }

    /** Appends {@code -dirty} if a tracked file has changed, other than a page or a chart, which a report rewrites. */
    static String of(Path clone) {
        try {
            String commit = git(clone, "rev-parse", "--short=12", "HEAD");
            String changes =
                    git(clone, "status", "--porcelain", "--untracked-files=no", "--", ".", ":!*.md", ":!*.svg");
            return changes.isEmpty() ? commit : commit + "-dirty";
        } catch (IOException noCloneOrNoGit) {
            return UNKNOWN;
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            return UNKNOWN;
        }
    }

    private static String git(Path clone, String... arguments) throws IOException, InterruptedException {
        // Without --git-dir, sources that were unpacked inside another repository would get that one's commit.
        List<String> command = new ArrayList<>(List.of("git", "--git-dir=.git"));
        command.addAll(List.of(arguments));
        Process git = new ProcessBuilder(command).directory(clone.toFile())
                .redirectError(ProcessBuilder.Redirect.DISCARD).start();
        String output = new String(git.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (git.waitFor() != 0) {
            throw new IOException(command + " has failed");
        }
        return output.strip();
    }
}
