package io.redislock.service;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.testsupport.Documentation;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;

/** The recipes as the manual prints them, but for the address of Redis and, if asked, the periods of the jobs. */
final class Guide {

    /** Each text of the page, and what replaces it. A run may now outlast its period, so it skips later ticks. */
    private static final Map<String, String> SHORTER_PERIODS = Map.of(
            "0 0 3 * * *", "*/2 * * * * *",
            "0 0 4 * * *", "*/2 * * * * *",
            "@Locked(\"'invoices'\")", "@Locked(value = \"'invoices'\", skipIfBusy = true)",
            "@Locked(\"'archive'\")", "@Locked(value = \"'archive'\", skipIfBusy = true)",
            "atLeast = \"5m\"", "atLeast = \"2s\"",
            "holdAfter = \"5m\"", "holdAfter = \"1s\"");

    private static final Pattern TYPE =
            Pattern.compile("^(?:\\w+ )*(?:class|interface|record) (\\w+)", Pattern.MULTILINE);

    private final String page;

    private Guide(String page) {
        this.page = page;
    }

    /** The guide's job is a short form of the first in jobs.md, and its cache recipe goes on in caches.md. */
    static Guide asPrinted() throws IOException {
        String guide = read("guide.md");
        return new Guide(replace(guide, guide.split("\n## A scheduled job\n")[1].split("\n## ")[0], read("jobs.md"))
                + Documentation.section("The singleFlight method").split("\n### ")[0]);
    }

    private static String read(String page) throws IOException {
        return Files.readString(Documentation.topFolder().resolve("docs").resolve(page));
    }

    static Guide withShorterPeriods() throws IOException {
        String text = asPrinted().page;
        for (var period : SHORTER_PERIODS.entrySet()) {
            text = replace(text, period.getKey(), period.getValue());
        }
        return new Guide(text);
    }

    /** Adds the configuration of docs/redis-setup.md, with this address. */
    Guide withLocksOn(String url) throws IOException {
        String configuration = read("redis-setup.md").split("\n## A separate Redis for locks\n")[1].split("\n## ")[0];
        return new Guide(page + replace(configuration, "redis://locks.internal:6379", url));
    }

    /** The source of each class, by its name. */
    Map<String, String> classes() {
        Map<String, String> classes = new TreeMap<>();
        for (String block : blocks("java")) {
            String name = TYPE.matcher(block).results().findFirst()
                    .orElseThrow(() -> new AssertionError("This recipe is no complete class:\n" + block)).group(1);
            classes.put(name, "package shop;\n\n" + block);
        }
        return classes;
    }

    /** The YAML blocks as one application.yml, with these settings in place of the URL of Redis. */
    String yaml(List<String> redis) {
        String yaml = String.join("---\n", blocks("yaml"));
        yaml = replace(yaml, "connection.url: redis://localhost:6379", ""); // the service has Spring Data Redis
        return replace(yaml, "url: redis://localhost:6379", String.join("\n    ", redis));
    }

    List<String> sql() {
        return blocks("sql");
    }

    private List<String> blocks(String language) {
        return Pattern.compile("^```" + language + "\\n(.*?)^```$", Pattern.MULTILINE | Pattern.DOTALL)
                .matcher(page).results().map(block -> block.group(1)).toList();
    }

    private static String replace(String text, String printed, String replacement) {
        assertThat(text.contains(printed)).as("The guide has '%s', which Guide.java replaces", printed).isTrue();
        return text.replace(printed, replacement);
    }
}
