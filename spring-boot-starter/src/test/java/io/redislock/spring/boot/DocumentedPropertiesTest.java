package io.redislock.spring.boot;

import java.io.IOException;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

import io.redislock.testsupport.Documentation;
import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;

/** The documented tables have every property of the metadata in the jar, with its default. */
class DocumentedPropertiesTest {

    private static final Pattern ROW =
            Pattern.compile("^\\| `([a-z.-]+)` \\| (`.*?`|none|not set) ", Pattern.MULTILINE);

    @Test
    void theTableIsTheMetadata() throws IOException {
        Map<String, String> metadata = new TreeMap<>();
        Metadata.properties().forEach((name, property) -> metadata.put(name, shown(property.get("defaultValue"))));

        assertThat(table()).isEqualTo(metadata);
    }

    private static String shown(Object defaultValue) {
        if (defaultValue == null) {
            return "not set";
        }
        return defaultValue.equals("") ? "none" : "`" + defaultValue + "`";
    }

    private static Map<String, String> table() {
        return ROW.matcher(Documentation.section("Properties")).results().collect(Collectors.toMap(
                (MatchResult row) -> row.group(1), row -> row.group(2)));
    }
}
