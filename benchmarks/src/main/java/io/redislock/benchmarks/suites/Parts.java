package io.redislock.benchmarks.suites;

import java.util.List;
import java.util.function.Function;
import java.util.stream.Stream;

import io.redislock.benchmarks.UsageException;

/** Applies {@code --only} to the runs of a suite. */
final class Parts {

    private Parts() {}

    static <T> List<T> named(String part, List<T> runs, Function<T, Stream<String>> labels) {
        List<T> chosen = runs.stream().filter(run -> labels.apply(run).anyMatch(part::equals)).toList();
        if (chosen.isEmpty()) {
            throw new UsageException("--only needs one of "
                    + runs.stream().flatMap(labels).distinct().sorted().toList() + ", not " + part);
        }
        return chosen;
    }
}
