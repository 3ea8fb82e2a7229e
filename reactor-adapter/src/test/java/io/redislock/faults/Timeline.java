package io.redislock.faults;

import io.redislock.faults.Event.Kind;
import io.redislock.faults.History.Fault;
import io.redislock.faults.Spans.Span;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;

/**
 * A page that shows a round: the faults, and below them for each key who held it and what was lost. Keys that few
 * callers want are left out, unless something went wrong there.
 */
final class Timeline {

    private static final int WIDTH = 1240;
    private static final int LEFT = 150;
    private static final int RIGHT = 30;
    private static final int KEYS = 6;
    private static final int LANE = 7;
    private static final int TEXT = 14;
    /** In a shorter time, there is room to show who waits. */
    private static final long FEW_CALLS = 10_000_000_000L;
    private static final List<String> COLOURS = List.of("#4477aa", "#228833", "#ccbb44", "#66ccee", "#aa3377", "#888");

    private final History history;
    private final List<String> processes;
    private final List<String> keys;
    private final long from;
    private final long to;
    private final StringBuilder svg = new StringBuilder();
    private int y = 2 * TEXT;

    private Timeline(History history, List<String> keys, long from, long to) {
        this.history = history;
        this.keys = keys;
        this.from = from;
        this.to = to;
        this.processes = history.callsByKey.values().stream().flatMap(List::stream)
                .map(call -> call.process).distinct().sorted().toList();
        int faults = faults();
        keys.forEach(this::key);
        seconds(faults);
    }

    static String page(Report report) {
        History history = report.history();
        List<Checker.Violation> violations = report.checker().smallestOfEachKind();
        List<String> keys = Stream.concat(
                        violations.stream().flatMap(violation -> violation.events().stream().limit(1)).map(Event::key),
                        history.callsByKey.entrySet().stream()
                                .sorted(Comparator.comparingInt(calls -> -calls.getValue().size()))
                                .map(Map.Entry::getKey))
                .distinct().limit(KEYS).sorted().toList();
        Timeline all = new Timeline(history, keys, history.begun(), history.over());
        StringBuilder page = new StringBuilder("""
                <!DOCTYPE html>
                <html lang="en"><meta charset="utf-8"><title>Locks under faults</title>
                <style>
                body { font: 14px/1.5 sans-serif; width: 1240px; margin: 16px auto; color: #222 }
                pre { white-space: pre-wrap } text { font: 12px sans-serif; fill: #222 }
                .fault { fill: #e89c3c } .loses { fill: #c03030 } .during { fill: #e89c3c; opacity: .12 }
                .lost { fill: #c03030 } .grid { stroke: #ddd } .waits { stroke: #888 }
                </style>
                <h1>Locks under faults</h1>
                """);
        page.append("<p>").append(escaped(report.title() + ": " + report.figures())).append("</p>\n<p>");
        for (String process : all.processes) {
            page.append("<span style=\"color:").append(all.colour(process)).append("\">&#9632;</span> ")
                    .append(process).append(" holds the lock &nbsp; ");
        }
        page.append("<span class=lost style=\"color:#c03030\">&#9660;</span> a holder is told of a loss &nbsp; "
                + "<span style=\"color:#c03030\">&#9632;</span> a fault that may lose locks</p>\n").append(all);
        report.checker().smallestOfEachKind().forEach(violation -> {
            page.append("<h2>").append(escaped(violation.what())).append("</h2>\n");
            if (violation.events().isEmpty()) {
                return;
            }
            long first = violation.events().get(0).nanos();
            long last = violation.events().get(violation.events().size() - 1).nanos();
            long margin = Math.max(1_000_000, (last - first) / 10);
            page.append(new Timeline(history, List.of(violation.events().get(0).key()), first - margin, last + margin))
                    .append("<p>Grey lines are callers that wait.</p>\n<pre>")
                    .append(escaped(report.counterexample(violation))).append("</pre>\n");
        });
        return page.append("</html>\n").toString();
    }

    /** Draws them one below the other where their names would overlap. Returns where they end. */
    private int faults() {
        List<Double> ends = new ArrayList<>();
        int top = y;
        for (Fault fault : history.faults.stream().sorted(Comparator.comparingLong(Fault::from)).toList()) {
            if (fault.to() < from || fault.from() > to) {
                continue;
            }
            double x = x(fault.from());
            double width = Math.max(2, x(fault.to()) - x);
            double text = 10 + fault.name().length() * 7;
            boolean before = x + width + text > WIDTH;
            x = before ? x - text : x;
            int lane = 0;
            while (lane < ends.size() && ends.get(lane) > x) {
                lane++;
            }
            if (lane == ends.size()) {
                ends.add(0.0);
            }
            ends.set(lane, x + width + text);
            int line = top + lane * TEXT;
            rectangle(fault.losesLocks() ? "loses" : "fault", x(fault.from()), line, width, TEXT - 3, fault.name());
            text(before ? x + 5 : x + width + 3, line + TEXT - 4, fault.name());
        }
        y = top + ends.size() * TEXT + TEXT / 2;
        return y;
    }

    private void key(String key) {
        text(0, y + TEXT, key);
        List<Call> calls = history.callsByKey.getOrDefault(key, List.of());
        for (String process : processes) {
            if (to - from < FEW_CALLS) {
                calls.stream().filter(call -> call.process.equals(process)).forEach(this::waiting);
            }
            Spans held = new Spans();
            calls.stream().filter(call -> call.process.equals(process))
                    .forEach(call -> call.held().forEach(span -> held.add(span.from(), span.to())));
            double drawn = 0;
            for (Span span : held.merged()) {
                if (span.to() > from && span.from() < to && x(span.to()) > drawn) {
                    double x = Math.max(drawn, x(span.from()));
                    double width = Math.max(0.7, x(span.to()) - x);
                    svg.append(String.format(Locale.ROOT, "<rect x=\"%.1f\" y=\"%d\" width=\"%.1f\" height=\"%d\" "
                            + "fill=\"%s\"/>%n", x, y, width, LANE - 1, colour(process)));
                    drawn = x + width;
                }
            }
            for (Event event : calls.stream().filter(call -> call.process.equals(process))
                    .flatMap(call -> call.events.stream()).filter(event -> event.kind() == Kind.LOST).toList()) {
                if (event.nanos() >= from && event.nanos() <= to) {
                    double x = x(event.nanos());
                    svg.append(String.format(Locale.ROOT, "<path class=\"lost\" d=\"M%.1f %dh8l-4 7z\"><title>%s is "
                            + "told %s</title></path>%n", x - 4, y - 1, process, event.note()));
                }
            }
            y += LANE;
        }
        y += LANE;
    }

    private void waiting(Call call) {
        long until = Math.min(call.decided(), history.endOf(call.process));
        if (until > from && call.begun() < to) {
            svg.append(String.format(Locale.ROOT, "<path class=\"waits\" d=\"M%.1f %dH%.1f\"/>%n", x(call.begun()),
                    y + LANE / 2, x(until)));
        }
    }

    /** Behind everything else. */
    private void seconds(int faults) {
        StringBuilder front = new StringBuilder(svg);
        svg.setLength(0);
        for (Fault fault : history.faults) {
            if (fault.to() >= from && fault.from() <= to) {
                rectangle("during", x(fault.from()), faults, Math.max(2, x(fault.to()) - x(fault.from())),
                        y - faults, fault.name());
            }
        }
        long step = 1;
        for (int i = 0; (to - from) / step > 15; i++) {
            step *= i % 2 == 0 ? 5 : 2;
        }
        for (long time = 0; time <= to - from; time += step) {
            double x = x(from + time);
            svg.append(String.format(Locale.ROOT, "<path class=\"grid\" d=\"M%.1f %dV%d\"/>%n", x, TEXT, y));
            text(x, TEXT - 3, label((from - history.begun() + time) / 1e9, step));
        }
        svg.append(front);
    }

    private static String label(double seconds, long step) {
        return String.format(Locale.ROOT, step >= 1_000_000_000 ? "%.0f s" : "%.4f s", seconds);
    }

    private double x(long nanos) {
        double share = (double) (Math.min(Math.max(nanos, from), to) - from) / Math.max(1, to - from);
        return LEFT + share * (WIDTH - LEFT - RIGHT);
    }

    private String colour(String process) {
        return COLOURS.get(processes.indexOf(process) % COLOURS.size());
    }

    private void rectangle(String kind, double x, int top, double width, int height, String title) {
        svg.append(String.format(Locale.ROOT, "<rect class=\"%s\" x=\"%.1f\" y=\"%d\" width=\"%.1f\" height=\"%d\">"
                + "<title>%s</title></rect>%n", kind, x, top, width, height, escaped(title)));
    }

    private void text(double x, int baseline, String text) {
        svg.append(String.format(Locale.ROOT, "<text x=\"%.1f\" y=\"%d\">%s</text>%n", x, baseline, escaped(text)));
    }

    private static String escaped(String text) {
        return Objects.toString(text).replace("&", "&amp;").replace("<", "&lt;");
    }

    @Override
    public String toString() {
        return "<svg width=\"" + WIDTH + "\" height=\"" + (y + LANE) + "\">\n" + svg + "</svg>\n";
    }
}
