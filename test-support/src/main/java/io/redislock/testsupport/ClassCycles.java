package io.redislock.testsupport;

import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.spi.ToolProvider;
import java.util.stream.Collectors;

/** Finds the groups of classes that all depend on each other, so that none of them can be read alone. */
public final class ClassCycles {

    /** A line of {@code jdeps}. A nested class counts as its top-level class. */
    private static final Pattern DEPENDENCY = Pattern.compile(
            "^ +(io\\.redislock[\\w.]+)\\S* +-> (io\\.redislock[\\w.]+)", Pattern.MULTILINE);

    private ClassCycles() {
    }

    /** The cycles of top-level classes in the main code of the module under test, by their full names. */
    public static List<Set<String>> ofThisModule() {
        StringWriter output = new StringWriter();
        PrintWriter writer = new PrintWriter(output);
        int status = ToolProvider.findFirst("jdeps").orElseThrow()
                .run(writer, writer, "-v", "-filter:none", "target/classes");
        Map<String, Set<String>> uses = new HashMap<>();
        for (Matcher line = DEPENDENCY.matcher(output.toString()); line.find();) {
            uses.computeIfAbsent(line.group(1), type -> new HashSet<>()).add(line.group(2));
        }
        if (status != 0 || uses.isEmpty()) {
            throw new IllegalStateException("jdeps found no dependencies: " + output);
        }
        Map<String, Set<String>> reaches = new HashMap<>();
        uses.keySet().forEach(type -> reaches.put(type, reachable(type, uses)));
        return reaches.entrySet().stream()
                .<Set<String>>map(type -> type.getValue().stream()
                        .filter(other -> reaches.getOrDefault(other, Set.of()).contains(type.getKey()))
                        .collect(Collectors.toCollection(TreeSet::new)))
                .filter(cycle -> cycle.size() > 1).distinct().toList();
    }

    private static Set<String> reachable(String from, Map<String, Set<String>> uses) {
        Set<String> reached = new HashSet<>();
        for (Deque<String> open = new ArrayDeque<>(List.of(from)); !open.isEmpty();) {
            uses.getOrDefault(open.pop(), Set.of()).stream().filter(reached::add).forEach(open::push);
        }
        return reached;
    }
}
