package io.redislock.spring.boot;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.spi.ToolProvider;
import java.util.stream.Collectors;
import java.util.stream.Stream;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Compares the public API of each published module with its {@code api.txt}. It stands in this module because the
 * others are compiled before it.
 */
class PublicApiTest {

    private static final Pattern PUBLIC_CLASS = Pattern.compile("^public .*?^}\\R", Pattern.MULTILINE | Pattern.DOTALL);
    private static final String KOTLIN_CLASS = "ExtensionsKt {";

    @ParameterizedTest
    @ValueSource(strings = {"core", "reactor-adapter", "test-locks", "spring-boot-starter"})
    void apiIsTheListedOne(String module) throws IOException {
        Path folder = Path.of("..", module);
        String compiled = publicClasses(folder.resolve("target/classes"));
        String listed = Files.readString(folder.resolve("api.txt"));
        if (listed.contains(KOTLIN_CLASS) && "none".equals(System.getProperty("kotlin.phase"))) {
            assertThat(javaClassesIn(compiled))
                    .as("If this change of the public API is meant, run this test without -Dkotlin.phase=none")
                    .containsExactlyElementsOf(javaClassesIn(listed));
            return;
        }
        Path api = Files.writeString(folder.resolve("target/api.txt"), compiled);

        assertThat(api)
                .as("If this change of the public API is meant: cp %1$s/target/api.txt %1$s/api.txt", module)
                .hasSameTextualContentAs(folder.resolve("api.txt"));
    }

    private static List<String> javaClassesIn(String api) {
        return PUBLIC_CLASS.matcher(api).results().map(MatchResult::group)
                .filter(type -> !type.contains(KOTLIN_CLASS)).flatMap(String::lines).toList();
    }

    /** As javap prints them. It needs none of the libraries to which they refer. */
    private static String publicClasses(Path classes) throws IOException {
        StringWriter printed = new StringWriter();
        PrintWriter printer = new PrintWriter(printed);
        try (Stream<Path> files = Files.walk(classes)) {
            String[] arguments = Stream.concat(Stream.of("-protected"), files
                            .map(Path::toString)
                            .filter(file -> file.endsWith(".class") && !file.contains("internal"))
                            // Kotlin's internal functions are public to javap. They are in the other files.
                            .filter(file -> !file.endsWith("Kt.class") || file.endsWith("ExtensionsKt.class"))
                            // An inline function's anonymous classes are public too, but each caller gets copies.
                            .filter(file -> !file.matches(".*Kt\\$.*\\$\\d+\\.class"))
                            .sorted())
                    .toArray(String[]::new);
            ToolProvider.findFirst("javap").orElseThrow().run(printer, printer, arguments);
        }
        return PUBLIC_CLASS.matcher(printed.toString()).results().map(MatchResult::group)
                .collect(Collectors.joining(System.lineSeparator()));
    }
}
