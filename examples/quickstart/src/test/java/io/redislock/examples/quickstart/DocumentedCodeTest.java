package io.redislock.examples.quickstart;

import io.redislock.testsupport.Documentation;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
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
    private static final Pattern IMPORT = Pattern.compile("^import (.+)$", Pattern.MULTILINE);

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
        "test-command, mvn -B -ntp verify",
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

    @ParameterizedTest
    @ValueSource(strings = {"java", "kotlin"})
    void everyImportIsOneOfCompiledCode(String language) throws IOException {
        assertThat(imports(Documentation.blocks(language))).isNotEmpty().isSubsetOf(imports(sources(language)));
    }

    @Test
    void theConfigurationIsThatOfTheGradleConsumer() {
        Path file = Documentation.topFolder().resolve("consumers/gradle/src/main/resources/application.yml");

        assertThat(Documentation.blocks("yaml")).contains(read(file).strip());
    }

    private static List<String> shown(String language) {
        return Documentation.blocks(language).stream()
                .map(block -> comparable(IMPORT.matcher(block).replaceAll("")))
                .toList();
    }

    private static List<String> snippets(String language) throws IOException {
        return sources(language).stream()
                .flatMap(source -> SNIPPET.matcher(source).results())
                .map(snippet -> comparable(snippet.group(1)))
                .toList();
    }

    private static List<String> imports(List<String> code) {
        return code.stream().flatMap(text -> IMPORT.matcher(text).results()).map(line -> line.group(1)).toList();
    }

    private static List<String> sources(String language) throws IOException {
        Path top = Documentation.topFolder();
        String names = language.equals("java") ? ".*/src/.*\\.java" : ".*/src/.*\\.kt|.*/build\\.gradle\\.kts";
        try (Stream<Path> examples = Files.walk(top.resolve("examples"));
                Stream<Path> consumers = Files.walk(top.resolve("consumers"));
                Stream<Path> starter = Files.walk(top.resolve("spring-boot-starter/src"));
                Stream<Path> adapter = Files.walk(top.resolve("reactor-adapter/src"));
                Stream<Path> testLocks = Files.walk(top.resolve("test-locks/src"))) {
            return Stream.of(examples, consumers, starter, adapter, testLocks).flatMap(files -> files)
                    .filter(file -> top.relativize(file).toString().matches(names))
                    .map(DocumentedCodeTest::read)
                    .toList();
        }
    }

    private static String read(Path file) {
        try {
            return Files.readString(file);
        } catch (IOException unreadable) {
            throw new UncheckedIOException(unreadable);
        }
    }

    /** Without layout and without our version: the pages name the last release, the build the next one. */
    private static String comparable(String code) {
        return code.strip().replaceAll("\\s+", " ").replaceAll("(\"io\\.redislock:[a-z-]+:)[^\"]+", "$1");
    }
}
