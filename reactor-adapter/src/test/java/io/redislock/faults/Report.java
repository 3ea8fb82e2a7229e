package io.redislock.faults;

import io.redislock.faults.Checker.Violation;
import java.util.Locale;
import java.util.stream.Collectors;

/** The figures of a round in a line, a line for each kind of violation, and a counterexample of the gravest. */
record Report(Topology topology, long seed, History history, Checker checker) {

    String title() {
        return topology.argument() + ", seed " + seed;
    }

    Figures figures() {
        return Figures.of(history, checker);
    }

    String counterexample(Violation violation) {
        return violation.what() + ":\n" + violation.events().stream()
                .map(event -> String.format(Locale.ROOT, "  %10.3f ms  %-9s %s%n",
                        (event.nanos() - history.begun()) / 1e6, event.process(), event.line()))
                .collect(Collectors.joining());
    }

    @Override
    public String toString() {
        StringBuilder text = new StringBuilder(title() + ": " + figures());
        for (Violation example : checker.smallestOfEachKind()) {
            long count = checker.violations.stream().filter(other -> other.rule() == example.rule()).count();
            text.append("\n- ").append(example.what()).append(count > 1 ? " (" + count + " of this kind)" : "");
        }
        checker.smallestOfEachKind().stream().filter(example -> !example.events().isEmpty()).findFirst()
                .ifPresent(gravest -> text.append("\n\n").append(counterexample(gravest)));
        return text.toString();
    }
}
