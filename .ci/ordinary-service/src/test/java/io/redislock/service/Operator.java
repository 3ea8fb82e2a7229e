package io.redislock.service;

import io.redislock.service.Customers.Experience;
import io.redislock.service.Phase.Logged;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads the responses, logs and meters of the instances. Each phase begins where the last ended, so none is missed. */
final class Operator {

    private static final Pattern TROUBLE = Pattern.compile("\\S+ (WARN|ERROR) (\\S+) \\[.*?] (.*)");

    private final List<Instance> instances;
    private final Customers customers;
    private final Map<Instance, Integer> linesRead = new HashMap<>();
    private Map<String, Long> lastCounts = Map.of();
    private long phaseStart = System.nanoTime();

    Operator(List<Instance> instances, Customers customers) {
        this.instances = instances;
        this.customers = customers;
    }

    Phase endPhase(String name, Map<String, Long> costs) throws IOException {
        Duration length = Duration.ofNanos(System.nanoTime() - phaseStart);
        phaseStart += length.toNanos();
        Experience seen = customers.takeExperience();
        return new Phase(name, length, seen.responses(), seen.longestPause(), newTrouble(), growthOfMeters(), costs);
    }

    /** How many threads have a name with this prefix. */
    long threads(String prefix) {
        return dashboard("threads").stream().filter(name -> name.startsWith(prefix)).count();
    }

    private List<Logged> newTrouble() throws IOException {
        List<Logged> trouble = new ArrayList<>();
        for (Instance instance : instances) {
            List<String> log = instance.log();
            log.stream().skip(linesRead.getOrDefault(instance, 0)).map(TROUBLE::matcher).filter(Matcher::matches)
                    .forEach(line -> trouble.add(new Logged(line.group(1), line.group(2), line.group(3))));
            linesRead.put(instance, log.size());
        }
        return trouble;
    }

    private Map<String, Long> growthOfMeters() {
        Map<String, Long> counts = new TreeMap<>();
        for (String line : dashboard("counts")) {
            String[] series = line.split("=");
            counts.merge(series[0], Long.valueOf(series[1]), Long::sum);
        }
        Map<String, Long> growth = new TreeMap<>(counts);
        growth.replaceAll((label, count) -> count - lastCounts.getOrDefault(label, 0L));
        growth.values().removeIf(count -> count == 0);
        lastCounts = counts;
        return growth;
    }

    private List<String> dashboard(String page) {
        return instances.stream().flatMap(instance -> instance.ask("GET", "/dashboard/" + page).lines()).toList();
    }
}
