package io.redislock.benchmarks.report;

import io.redislock.benchmarks.clients.LockLibrary;
import io.redislock.benchmarks.results.Environment;
import io.redislock.benchmarks.results.Numbers;
import io.redislock.benchmarks.results.Row;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** The section of one suite: one line for each thing measured, one column for each library. */
final class MarkdownTable {

    private record Peer(LockLibrary library, String title) {}

    private static final List<Peer> PEERS = List.of(new Peer(LockLibrary.LETTUCE, "Lettuce"),
            new Peer(LockLibrary.REDISSON, "Redisson"), new Peer(LockLibrary.REDISSON_DEFAULT, "default threads"));

    private final Environment environment;
    private final List<Row> rows;

    MarkdownTable(Environment environment, List<Row> rows) {
        this.environment = environment;
        this.rows = rows;
    }

    String text() {
        Map<String, String> titles = new LinkedHashMap<>();
        Arrays.stream(LockLibrary.values())
                .filter(library -> rows.stream().anyMatch(row -> row.library().equals(library.label())))
                .forEach(library -> titles.put(library.label(), library.title(environment.versions())));
        rows.forEach(row -> titles.putIfAbsent(row.library(), row.library())); // those of a single suite
        List<String> columns = List.copyOf(titles.keySet());
        List<Peer> peers = PEERS.stream().filter(peer -> columns.contains(peer.library().label())).toList();
        StringBuilder text = new StringBuilder("## " + rows.get(0).suite() + "\n\n");
        text.append("| What | Unit |");
        columns.forEach(column -> text.append(' ').append(titles.get(column)).append(" |"));
        peers.forEach(peer -> text.append(" ÷ ").append(peer.title()).append(" |"));
        text.append("\n|---|---|").append("--:|".repeat(columns.size() + peers.size())).append('\n');
        lines().values().forEach(line -> text.append(line(line, columns, peers)).append('\n'));
        return text.toString();
    }

    // What a process got is in the JSON; the smallest share and the worst wait stand for it here.
    private Map<String, List<Row>> lines() {
        Map<String, List<Row>> lines = new LinkedHashMap<>();
        rows.stream()
                .filter(row -> row.setting().process() == null)
                .forEach(row -> lines.computeIfAbsent(
                        row.measure() + "/" + row.setting(), absent -> new ArrayList<>()).add(row));
        return lines;
    }

    private static String line(List<Row> compared, List<String> columns, List<Peer> peers) {
        Row any = compared.get(0);
        StringBuilder text = new StringBuilder("| %s, %s | %s |".formatted(any.measure(), any.setting(), any.unit()));
        columns.forEach(column -> {
            Double value = value(compared, column);
            text.append(' ').append(value == null ? "–" : Numbers.shown(value)).append(" |");
        });
        peers.forEach(peer -> text.append(ratio(compared, peer.library())));
        return text.toString();
    }

    /** Of this library's value to that of a peer. */
    private static String ratio(List<Row> compared, LockLibrary peer) {
        Double ours = value(compared, LockLibrary.REACTIVE_REDIS_LOCK.label());
        Double theirs = value(compared, peer.label());
        return ours == null || theirs == null || theirs == 0 ? " – |" : " " + Numbers.shown(ours / theirs) + " |";
    }

    private static @Nullable Double value(List<Row> compared, String library) {
        return compared.stream()
                .filter(row -> row.library().equals(library))
                .findFirst()
                .map(Row::value)
                .orElse(null);
    }
}
