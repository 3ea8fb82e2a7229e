package io.redislock.testsupport;

import java.util.List;
import java.util.stream.Collectors;

/** What an operator does to one of the {@link Sentinels}. */
public record SentinelAdmin(EmbeddedRedis server) {

    public void remove() {
        RedisCommand.order(server, "SENTINEL REMOVE " + Sentinels.NAME);
    }

    public void monitor(RedisServer primary) {
        RedisCommand.order(server, monitorLine(primary.port()));
        RedisCommand.order(server, "SENTINEL SET " + Sentinels.NAME + " down-after-milliseconds "
                + Sentinels.PATIENT_MILLIS + " failover-timeout " + Sentinels.FAILOVER_MILLIS);
    }

    /** Resets at Redis's usual ten seconds between INFOs, so that the reset shows until then or {@link #hurry}. */
    public void reset() {
        RedisCommand.order(server, "SENTINEL DEBUG info-period 10000");
        RedisCommand.answer(server, "SENTINEL RESET " + Sentinels.NAME);
    }

    public void hurry() {
        RedisCommand.order(server, Sentinels.PACE);
    }

    /** Returns a configuration that names this local port, and has no epoch, replicas or other Sentinels. */
    public String freshFile(int port) {
        List<String> learned = List.of("sentinel known-", "sentinel config-epoch", "sentinel leader-epoch",
                "sentinel current-epoch");
        return server.configuration().lines().filter(line -> learned.stream().noneMatch(line::startsWith))
                .map(line -> line.startsWith("sentinel monitor") ? monitorLine(port) : line)
                .collect(Collectors.joining("\n", "", "\n"));
    }

    public void restartFrom(String file) {
        server.restartWith(file);
        hurry();
    }

    public boolean names(RedisServer primary) {
        return field("port").equals(Integer.toString(primary.port()));
    }

    /** Whether it names this server, and has heard from it since its last reset. */
    public boolean hasReached(RedisServer primary) {
        return names(primary) && !field("runid").isEmpty();
    }

    public int knownReplicas() {
        return Integer.parseInt(field("num-slaves"));
    }

    public long epoch() {
        return Long.parseLong(field("config-epoch"));
    }

    private String field(String name) {
        List<String> reply = RedisCommand.answer(server, "SENTINEL MASTER " + Sentinels.NAME).lines().toList();
        return reply.get(reply.indexOf(name) + 2);
    }

    private static String monitorLine(int port) {
        return "sentinel monitor " + Sentinels.NAME + " 127.0.0.1 " + port + " 2";
    }
}
