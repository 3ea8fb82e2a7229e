package io.redislock.benchmarks.report;

import io.redislock.benchmarks.UsageException;
import io.redislock.benchmarks.results.Environment;
import io.redislock.benchmarks.results.ResultFile;
import io.redislock.benchmarks.results.Row;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/** A Markdown table and an SVG chart of what was measured. */
public final class Report {

    public static final String TABLE = "performance.md";
    public static final String CHART = "performance.svg";
    private static final String SHORTENED_NOTICE =
            "\n**This run was shortened with `--seconds`.** It warmed up less, which can double a ratio.\n";

    private final Environment environment;
    private final List<Row> rows;
    private final Set<Row> shortened = Collections.newSetFromMap(new IdentityHashMap<>());

    /** @param files of one machine; where two have the same row, the later one counts */
    public Report(List<ResultFile> files) {
        this.environment = files.get(0).environment();
        List<Row> latest = new ArrayList<>();
        for (ResultFile file : files) {
            if (!file.environment().equals(environment)) {
                throw new UsageException("the files were measured on different machines or versions: "
                        + environment + " and " + file.environment());
            }
            file.rows().forEach(row -> {
                latest.removeIf(old -> old.library().equals(row.library()) && old.comparesWith(row));
                latest.add(row);
                if (file.shortened().contains(row.suite())) {
                    shortened.add(row);
                }
            });
        }
        this.rows = List.copyOf(latest);
    }

    private String page() {
        Map<String, List<Row>> suites =
                rows.stream().collect(Collectors.groupingBy(Row::suite, LinkedHashMap::new, Collectors.toList()));
        String head = """
                # Benchmark results

                %s
                Commit: %s.
                A ÷ column is this library's value divided by the other's. See the [commands and methods](../README.md).
                Redisson has [reduced threads](../README.md#libraries), unless its column says otherwise.

                """.formatted(machine(), environment.versions().getOrDefault("commit", "unknown"));
        return suites.values().stream().map(suite -> new MarkdownTable(environment, suite).text()
                        + (suite.stream().anyMatch(shortened::contains) ? SHORTENED_NOTICE : ""))
                .collect(Collectors.joining("\n", head, ""));
    }

    private String machine() {
        String server = environment.redis().startsWith("Valkey") ? environment.redis() : "Redis " + environment.redis();
        return "%s and its clients on one machine: %d processors, %s, %s."
                .formatted(server, environment.cpus(), environment.os(), environment.jvm());
    }

    public void write(Path folder) {
        try {
            Files.createDirectories(folder);
            Files.writeString(folder.resolve(TABLE), page());
            Files.writeString(folder.resolve(CHART), new BarChart(rows, machine()).svg());
        } catch (IOException unwritable) {
            throw new UncheckedIOException("Could not write to " + folder, unwritable);
        }
    }
}
