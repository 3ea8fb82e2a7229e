package io.redislock.testsupport;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** The project's Markdown pages, for tests that compare them with the code. */
public final class Documentation {

    private static final Pattern SECTION =
            Pattern.compile("^## ([^\\n]+)\\n(.*?)(?=^## |\\z)", Pattern.MULTILINE | Pattern.DOTALL);

    private Documentation() {
    }

    /** The project's top folder, above the module whose tests run. */
    public static Path topFolder() {
        Path folder = Path.of("").toAbsolutePath();
        while (!Files.exists(folder.resolve("CONTRIBUTING.md"))) {
            folder = folder.getParent();
            if (folder == null) {
                throw new IllegalStateException("No CONTRIBUTING.md here or above");
            }
        }
        return folder;
    }

    /** The text of each page. */
    public static Map<Path, String> pages() {
        Path top = topFolder();
        Map<Path, String> pages = new TreeMap<>();
        try (Stream<Path> docs = Files.walk(top.resolve("docs"))) {
            Stream<String> others = Stream.of(
                    "README.md", "CONTRIBUTING.md", "CHANGELOG.md", "SECURITY.md", "examples/webflux/README.md",
                    "consumers/ktor-grpc/README.md", "consumers/quarkus/README.md", "benchmarks/README.md",
                    "consumers/kafka/README.md", "consumers/rabbit/README.md",
                    ".ci/README.md", ".ci/ordinary-service/README.md",
                    ".ci/releases/README.md", "reactor-adapter/src/test/README.md");
            Stream.concat(others.map(top::resolve), docs)
                    .filter(file -> file.toString().endsWith(".md"))
                    .forEach(page -> pages.put(page, read(page)));
        } catch (IOException unreadable) {
            throw new UncheckedIOException(unreadable);
        }
        return pages;
    }

    /** The fenced blocks of a language on all pages. */
    public static List<String> blocks(String language) {
        Pattern block = Pattern.compile("^```" + language + "\\n(.*?)^```$", Pattern.MULTILINE | Pattern.DOTALL);
        return matches(block).map(match -> match.group(1).strip()).toList();
    }

    /** The text below a heading of the second level that only one page has. */
    public static String section(String heading) {
        List<String> found = matches(SECTION)
                .filter(match -> match.group(1).equals(heading))
                .map(match -> match.group(2))
                .toList();
        if (found.size() != 1) {
            throw new IllegalStateException(found.size() + " sections are called \"" + heading + "\"");
        }
        return found.get(0);
    }

    private static Stream<MatchResult> matches(Pattern pattern) {
        return pages().values().stream().flatMap(text -> pattern.matcher(text).results());
    }

    private static String read(Path page) {
        try {
            return Files.readString(page);
        } catch (IOException unreadable) {
            throw new UncheckedIOException(unreadable);
        }
    }
}
