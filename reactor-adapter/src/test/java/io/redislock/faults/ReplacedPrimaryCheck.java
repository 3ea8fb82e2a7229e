package io.redislock.faults;

import io.redislock.faults.Checker.Violation;
import io.redislock.faults.Event.Kind;
import io.redislock.testsupport.RedisServer;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Finds out whether a process has stayed on a primary that the Sentinels have replaced. The calls do not show that: a
 * failover excuses overlaps, and processes that all stay have none. But each process keeps asking for other keys, so
 * new ones appear there for as long as one of them stays.
 */
final class ReplacedPrimaryCheck {

    static final String FAULT_NAME = "primary is cut off from all but its clients";

    /** From the Sentinels' decision until all have left. */
    static final Duration MAX_TIME_ON_OLD_PRIMARY = Duration.ofSeconds(3);

    private static final Set<String> FAULTS_WITHOUT_EXCUSE = Set.of(FAULT_NAME, Round.OTHER_OWNERS);

    private record KeySnapshot(long firstNanos, long nanos, Set<String> keys) {
    }

    private @Nullable KeySnapshot lastSnapshot;

    /** An event for one key that has appeared on this server since the last look. */
    Optional<Event> findNewKey(Optional<RedisServer> server) {
        KeySnapshot before = lastSnapshot;
        long now = System.nanoTime();
        KeySnapshot snapshot = server.map(Servers::keysOn)
                .map(keys -> new KeySnapshot(before == null ? now : before.firstNanos, now, Set.copyOf(keys)))
                .orElse(null);
        lastSnapshot = snapshot;
        return before == null || snapshot == null ? Optional.empty()
                : snapshot.keys.stream().filter(key -> !before.keys.contains(key)).findAny()
                        .map(key -> new Event("", before.nanos, Kind.STAYED, 0, key, snapshot.firstNanos,
                                Event.NOTHING));
    }

    /** Plain Lettuce stays on the replaced primary, and a script that runs there shows nothing about the new one. */
    static List<Event> withoutScriptsOnOldPrimary(History history, List<Event> probes) {
        List<History.Fault> splits = history.faults.stream().filter(fault -> fault.name().equals(FAULT_NAME)).toList();
        return probes.stream().filter(event -> event.kind() != Kind.CONTROL || !event.succeeded()
                || splits.stream().noneMatch(split -> split.from() <= event.nanos() && event.nanos() <= split.to()))
                .toList();
    }

    /** The limit counts only while all processes run and no other fault holds them up. */
    static Optional<Violation> findViolation(History history) {
        Spans excused = new Spans();
        excused.add(history.unanswered());
        history.faults.stream().filter(fault -> !FAULTS_WITHOUT_EXCUSE.contains(fault.name()))
                .forEach(fault -> excused.add(fault.from(), fault.to()));
        return history.stays.stream()
                .filter(stay -> excused.longestOutside(stay.number(), stay.nanos()) > MAX_TIME_ON_OLD_PRIMARY.toNanos())
                .findFirst()
                .map(stay -> new Violation(Rule.OLD_PRIMARY_IS_LEFT, "A process was still on the old primary "
                        + Checker.millis(stay.nanos() - stay.number()) + " after it was replaced", List.of(stay)));
    }
}
