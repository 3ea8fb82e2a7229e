package io.redislock.service;

import java.time.Duration;
import java.util.List;
import java.util.Map;

/**
 * What an operator saw in one phase of the maintenance run. Counts are the sums of both instances.
 *
 * @param meters by how much each meter has grown, by its name and outcome
 * @param costs the commands and threads; empty unless the service was idle
 */
record Phase(String name, Duration length, Map<String, Long> responses, Duration longestPause, List<Logged> log,
        Map<String, Long> meters, Map<String, Long> costs) {

    static final String REDIS_COMMANDS = "Commands a second, primary";
    static final String SENTINEL_COMMANDS = "Commands a second, all Sentinels";
    static final String THREADS = "Threads";
    static final String LIBRARY_THREADS = "Threads of the library";

    /** A warning or an error. */
    record Logged(String level, String logger, String message) {

        String source() {
            return level + " " + logger.substring(logger.lastIndexOf('.') + 1);
        }
    }

    long responses(String status) {
        return responses.getOrDefault(status, 0L);
    }

    long logged(String level) {
        return log.stream().filter(line -> line.level.equals(level)).count();
    }

    long meter(String label) {
        return meters.getOrDefault(label, 0L);
    }
}
