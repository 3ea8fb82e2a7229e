package io.redislock.service;

import static java.util.stream.Collectors.counting;
import static java.util.stream.Collectors.groupingBy;

import io.redislock.service.Phase.Logged;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Function;

/** The phases side by side in Markdown, followed by the first message of each logger in each phase. */
final class Table {

    private static final int LABEL_WIDTH = 40;
    private static final int MESSAGE_WIDTH = 200;

    private final List<Phase> phases;
    private final StringBuilder text = new StringBuilder();

    private Table(List<Phase> phases) {
        this.phases = phases;
    }

    static String of(List<Phase> phases) {
        return new Table(phases).render();
    }

    private String render() {
        row("Both instances together", Phase::name);
        row("-".repeat(LABEL_WIDTH), phase -> "-".repeat(phase.name().length() - 1) + ":");
        row("Seconds", phase -> phase.length().toSeconds());
        rows("Responses: ", Phase::responses);
        row("Longest pause of a key, seconds", phase -> seconds(phase.longestPause()));
        row("Warnings", phase -> phase.logged("WARN"));
        row("Errors", phase -> phase.logged("ERROR"));
        rows("", phase -> phase.log().stream().collect(groupingBy(Logged::source, counting())));
        rows("", Phase::meters);
        rows("", Phase::costs);
        phases.forEach(this::firstMessages);
        return text.toString();
    }

    private void rows(String prefix, Function<Phase, Map<String, Long>> counts) {
        phases.stream().flatMap(phase -> counts.apply(phase).keySet().stream()).distinct().sorted()
                .forEach(label -> row(prefix + label, phase -> counts.apply(phase).get(label)));
    }

    private void row(String label, Function<Phase, Object> cell) {
        text.append(String.format("| %-" + LABEL_WIDTH + "s |", label));
        for (Phase phase : phases) {
            Object value = cell.apply(phase);
            text.append(String.format(" %" + phase.name().length() + "s |", value == null ? "" : value));
        }
        text.append('\n');
    }

    private void firstMessages(Phase phase) {
        Map<String, String> first = new TreeMap<>();
        phase.log().forEach(line -> first.putIfAbsent(line.source(), line.message()));
        first.forEach((source, message) ->
                text.append(String.format("\n- %s, %s: %." + MESSAGE_WIDTH + "s", phase.name(), source, message)));
    }

    private static String seconds(Duration pause) {
        return pause.isZero() ? "" : String.format(Locale.ROOT, "%.1f", pause.toMillis() / 1000.0);
    }
}
