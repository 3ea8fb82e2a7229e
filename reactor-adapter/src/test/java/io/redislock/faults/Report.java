package io.redislock.faults;

import java.util.Locale;
import java.util.stream.Collectors;

/** The figures of a round in a line, and the smallest counterexample if there is one. */
record Report(Topology topology, long seed, History history, Checker checker) {

    String title() {
        return topology.name().toLowerCase(Locale.ROOT).replace('_', '-') + ", seed " + seed;
    }

    Figures figures() {
        return Figures.of(history, checker);
    }

    /** The smallest that was found; empty if there is none. */
    String counterexample() {
        return checker.smallest().map(violation -> violation.what() + ":\n" + violation.events().stream()
                .map(event -> String.format(Locale.ROOT, "  %10.3f ms  %-9s %s%n",
                        (event.nanos() - history.begun()) / 1e6, event.process(), event.line()))
                .collect(Collectors.joining())).orElse("");
    }

    @Override
    public String toString() {
        return title() + ": " + figures() + (counterexample().isEmpty() ? "" : "\n\n" + counterexample());
    }
}
