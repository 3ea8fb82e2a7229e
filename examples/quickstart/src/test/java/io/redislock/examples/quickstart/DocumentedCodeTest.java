package io.redislock.examples.quickstart;

import io.redislock.testsupport.Documentation;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

import static org.assertj.core.api.Assertions.assertThat;

/**
 * The documentation shows compiled code only: each block of Java and Kotlin is in the examples or among tests, between
 * {@code // snippet: name} and {@code // end}. Commands are where the checks find them.
 */
class DocumentedCodeTest {

    private static final Pattern SNIPPET =
            Pattern.compile("^\\s*// snippet: \\S+\\n(.*?)^\\s*// end$", Pattern.MULTILINE | Pattern.DOTALL);

    @ParameterizedTest
    @ValueSource(strings = {"java", "kotlin"})
    void everyBlockIsASnippetOfCompiledCode(String language) throws IOException {
        assertThat(shown(language)).isNotEmpty().isSubsetOf(snippets(language));
    }

    @ParameterizedTest
    @ValueSource(strings = {"java", "kotlin"})
    void everySnippetIsShown(String language) throws IOException {
        assertThat(snippets(language)).isSubsetOf(shown(language));
    }

    @ParameterizedTest
    @CsvSource({
        "run-command, mvn -q -Pquickstart verify",
        "test-command, mvn -B verify",
        "webflux-command, mvn -q -Pwebflux verify",
        "pipelines-command, mvn -q -Ppipelines verify",
        "coroutines-command, mvn -q -Pkotlin-coroutines verify",
        "fenced-writes-command, mvn -q -Pfenced-writes verify"
    })
    void eachCommandIsASingleLineAfterItsMarker(String marker, String command) {
        assertThat(String.join("\n", Documentation.pages().values()))
                .containsOnlyOnce("<!-- " + marker + " -->")
                .contains("<!-- " + marker + " -->\n```sh\n" + command + "\n```\n");
    }

    private static List<String> shown(String language) {
        return Documentation.blocks(language).stream().map(DocumentedCodeTest::withoutLayout).toList();
    }

    private static List<String> snippets(String language) throws IOException {
        Path top = Documentation.topFolder();
        try (Stream<Path> examples = Files.walk(top.resolve("examples"));
                Stream<Path> starter = Files.walk(top.resolve("spring-boot-starter"));
                Stream<Path> adapter = Files.walk(top.resolve("reactor-adapter/src"));
                Stream<Path> testLocks = Files.walk(top.resolve("test-locks"))) {
            return Stream.of(examples, starter, adapter, testLocks).flatMap(files -> files)
                    .filter(file -> file.toString().matches(".*/src/(main|test)/" + language + "/.*\\.(java|kt)"))
                    .flatMap(DocumentedCodeTest::snippetsIn)
                    .toList();
        }
    }

    private static Stream<String> snippetsIn(Path file) {
        try {
            return SNIPPET.matcher(Files.readString(file)).results().map(snippet -> withoutLayout(snippet.group(1)));
        } catch (IOException unreadable) {
            throw new UncheckedIOException(unreadable);
        }
    }

    private static String withoutLayout(String code) {
        return code.strip().replaceAll("\\s+", " ");
    }
}
