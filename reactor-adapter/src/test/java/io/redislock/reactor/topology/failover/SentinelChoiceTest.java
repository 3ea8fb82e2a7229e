package io.redislock.reactor.topology.failover;

import io.lettuce.core.RedisURI;
import io.redislock.reactor.internal.lettuce.sentinel.SentinelReport;
import io.redislock.reactor.internal.lettuce.sentinel.SentinelReport.Contact;
import io.redislock.reactor.internal.lettuce.sentinel.SentinelVotes;
import io.redislock.reactor.internal.time.TimeSource;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

import static org.junit.jupiter.api.Assertions.assertTrue;

/** Tries every sequence of replies, on a new instance and on one that runs on the real primary. */
class SentinelChoiceTest {

    private enum Kind { RIGHT, DOWN, PLACEHOLDER, STALE, STRAY, FAILING_OVER, HIDDEN }

    @ParameterizedTest(name = "{0} Sentinels at epoch {1}")
    @CsvSource({"2, 0", "2, 2", "3, 0", "3, 2", "5, 0", "5, 2"})
    void everyChoiceFollowsTheRules(int count, int epoch) {
        List<RedisURI> sentinels = IntStream.range(0, count).mapToObj(i -> RedisURI.create("s" + i, 1)).toList();
        Kind[] kinds = Kind.values();
        for (int code = 0; code < Math.pow(kinds.length, count); code++) {
            List<Kind> replies = new ArrayList<>();
            for (int rest = code; replies.size() < count; rest /= kinds.length) {
                replies.add(kinds[rest % kinds.length]);
            }
            // No Sentinel can be stale before the first failover.
            if (epoch > 0 || !replies.contains(Kind.STALE)) {
                new Case(sentinels, replies, epoch, false).check();
                new Case(sentinels, replies, epoch, true).check();
            }
        }
    }

    private record Case(List<RedisURI> sentinels, List<Kind> replies, int epoch, boolean running) {

        void check() {
            SentinelVotes votes = vote();
            List<String> tried = hosts(votes);
            int real = count(Kind.RIGHT) + count(Kind.HIDDEN);
            int strays = count(Kind.STRAY);
            if (count(Kind.FAILING_OVER) > 0) {
                expect("a higher epoch wins", tried.equals(List.of("promoted")) && leaves(votes));
            } else if (count(Kind.RIGHT) > 0 && (epoch > 0 || strays <= real)) {
                expect("no lower epoch, placeholder or tie wins", tried.equals(List.of("real")) && !leaves(votes));
            } else if (count(Kind.DOWN) == replies.size()) {
                expect("only the last address is left", tried.equals(running ? List.of("real") : List.of()));
            } else if (running && count(Kind.STALE) <= 1 && strays <= Math.max(1, real)) {
                expect("a working primary is kept", tried.get(0).equals("real") && !leaves(votes));
            } else if (count(Kind.STALE) > 0) {
                expect("the highest visible epoch wins", tried.contains("old") && !tried.contains("stray"));
            } else if (strays != real) {
                expect("the most votes win", tried.equals(List.of(strays > real ? "stray" : "real")));
            }
            if (count(Kind.PLACEHOLDER) + count(Kind.DOWN) < replies.size()) {
                expect("a placeholder overrules no other", !tried.contains("placeholder"));
            }
            if (running) {
                sentinels.forEach(votes::onQueryFailed);
                expect("the last address serves, unless a higher epoch has replaced it",
                        hosts(votes).equals(List.of(count(Kind.FAILING_OVER) > 0 ? "promoted" : "real")));
            }
        }

        private SentinelVotes vote() {
            SentinelVotes votes = new SentinelVotes(sentinels.size(), TimeSource.SYSTEM);
            if (running) {
                sentinels.forEach(sentinel -> votes.put(sentinel, report(Kind.RIGHT)));
                votes.onConnected(report(Kind.RIGHT));
            }
            for (int i = 0; i < replies.size(); i++) {
                if (replies.get(i) == Kind.DOWN) {
                    votes.onQueryFailed(sentinels.get(i));
                } else {
                    votes.put(sentinels.get(i), report(replies.get(i)));
                }
            }
            return votes;
        }

        private SentinelReport report(Kind kind) {
            int peers = replies.size() - 1;
            return switch (kind) {
                case RIGHT -> new SentinelReport("real", 1, epoch, Contact.UP, 1, peers);
                case DOWN -> null;
                case PLACEHOLDER -> new SentinelReport("placeholder", 1, 0, Contact.NEVER, 0, peers);
                case STALE -> new SentinelReport("old", 1, epoch - 1, Contact.UP, 1, peers);
                case STRAY -> new SentinelReport("stray", 1, 0, Contact.UP, 0, peers);
                case FAILING_OVER -> new SentinelReport("promoted", 1, epoch + 1, Contact.DOWN, 1, peers);
                case HIDDEN -> SentinelReport.ofAddress("real", 1);
            };
        }

        private boolean leaves(SentinelVotes votes) {
            return replies.stream().map(this::report).filter(Objects::nonNull)
                    .anyMatch(report -> votes.overrules(report, report(Kind.RIGHT)));
        }

        private List<String> hosts(SentinelVotes votes) {
            return votes.candidates(sentinels).stream().map(SentinelReport::host).toList();
        }

        private int count(Kind kind) {
            return Collections.frequency(replies, kind);
        }

        private void expect(String rule, boolean holds) {
            assertTrue(holds, () -> rule + ": " + replies + (running ? " lead a running" : " lead a new")
                    + " instance to " + hosts(vote()));
        }
    }
}
