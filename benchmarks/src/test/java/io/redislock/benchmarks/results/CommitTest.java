package io.redislock.benchmarks.results;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.abort;

import io.redislock.testsupport.Documentation;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CommitTest {

    @TempDir
    Path folder;

    @Test
    void aCloneIsDirtyOnceItsCodeChangesButNotAfterAReport() throws Exception {
        String commit = commitCodeAndReport();
        assertThat(Commit.of(folder)).isEqualTo(commit);

        Files.writeString(folder.resolve("results/performance.md"), "new");
        Files.writeString(folder.resolve("results/performance.svg"), "new");
        Files.writeString(folder.resolve("all.json"), "new");
        assertThat(Commit.of(folder)).isEqualTo(commit);

        Files.writeString(folder.resolve("Lock.java"), "new");
        assertThat(Commit.of(folder)).isEqualTo(commit + "-dirty");
    }

    @Test
    void theCommitIsUnknownOutsideAClone() {
        assertThat(Commit.of(folder)).isEqualTo("unknown");
        assertThat(Commit.of(folder.resolve("missing"))).isEqualTo("unknown");
    }

    @Test
    void sourcesInsideAnotherRepositoryDoNotGetItsCommit() throws Exception {
        commitCodeAndReport();

        assertThat(Commit.of(Files.createDirectory(folder.resolve("unpacked")))).isEqualTo("unknown");
    }

    @Test
    void theProgramFindsItsOwnClone() {
        assertThat(Commit.ofThisProgram()).isEqualTo(Commit.of(Documentation.topFolder()));
    }

    private String commitCodeAndReport() throws Exception {
        Files.createDirectory(folder.resolve("results"));
        for (String file : List.of("Lock.java", "results/performance.md", "results/performance.svg")) {
            Files.writeString(folder.resolve(file), "old");
        }
        git("init");
        git("add", ".");
        git("commit", "-m", "First");
        return git("rev-parse", "HEAD").substring(0, 12);
    }

    private String git(String... arguments) throws Exception {
        List<String> command = new ArrayList<>(List.of("git", "--git-dir=.git", "--work-tree=.",
                "-c", "user.name=Test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"));
        command.addAll(List.of(arguments));
        Process git;
        try {
            git = new ProcessBuilder(command).directory(folder.toFile()).redirectErrorStream(true).start();
        } catch (IOException missing) {
            return abort("Git is not installed");
        }
        String output = new String(git.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertThat(git.waitFor()).as(output).isZero();
        return output;
    }
}
