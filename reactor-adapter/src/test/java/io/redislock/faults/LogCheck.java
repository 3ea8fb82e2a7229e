package io.redislock.faults;

import io.redislock.faults.Checker.Violation;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Finds the entries in a client's log that no fault excuses. */
final class LogCheck {

    /** An entry begins with its time, and includes its stack trace. */
    private static final Pattern ENTRY_START = Pattern.compile("(?m)^(?=\\d\\d:\\d\\d:\\d\\d\\.\\d{3} )");
    private static final Pattern OUR_EXCEPTION =
            Pattern.compile("(?m)^\\t*(?:Caused by: |Suppressed: )?(io\\.redislock\\..*)");

    private LogCheck() {
    }

    static List<Violation> findViolations(String client, String log) {
        return ENTRY_START.splitAsStream(log).flatMap(entry -> check(client, entry)).toList();
    }

    private static Stream<Violation> check(String client, String entry) {
        String line = entry.lines().findFirst().orElse("");
        if (line.contains("Replacing the connection") && line.contains("the replies do not match the commands")) {
            return Stream.of(Violation.of(Rule.REPLIES_IN_STEP, client + " had a connection out of step: " + line));
        }
        if (line.contains("LEAK:")) {
            return Stream.of(Violation.of(Rule.NO_LEAK, client + " leaked: " + line));
        }
        if (line.contains("onErrorDropped")) {
            return OUR_EXCEPTION.matcher(entry).results().limit(1)
                    .map(ours -> Violation.of(Rule.NO_DROPPED_ERROR, client + " dropped an error: " + ours.group(1)));
        }
        return Stream.empty();
    }
}
