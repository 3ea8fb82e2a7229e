package io.redislock.reactor.protocol;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.ClientOptions;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.KeyListOutput;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.CommandType;
import io.lettuce.core.protocol.ProtocolVersion;
import io.redislock.LockOptions;
import io.redislock.reactor.FencedWrites;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.reactor.support.Deployment;
import io.redislock.reactor.support.LocksFixture;
import io.redislock.reactor.support.LongWait;
import io.redislock.reactor.support.ServerMonitor;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Documentation;
import io.redislock.testsupport.RedisCluster;
import io.redislock.testsupport.RedisServer;
import io.redislock.testsupport.ReplicatedRedis;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Compares the manual's tables of keys and channels with the commands that Redis runs. */
@Tag("slow")
class DocumentedKeysTest {

    private static final String PREFIX = "shop:";
    private static final String NAME = "order";
    private static final String DATA = "balance";
    private static final LockOptions OPTIONS = LocksFixture.PATIENT.waitAtMost(LongWait.HOUR);
    private static final Map<String, Duration> LIFETIMES = Map.of(
            "The expiry", OPTIONS.expiry(), "Twice the expiry", OPTIONS.expiry().multipliedBy(2),
            "2.4 seconds", Duration.ofMillis(2400), "10 seconds", Duration.ofSeconds(10),
            "24 hours", Duration.ofHours(24));

    @RegisterExtension
    final Deployment deployment = new Deployment();

    private final Queue<List<String>> commands = new ConcurrentLinkedQueue<>();

    /** @param lifetime {@code null} for a channel */
    private record Row(String pattern, String lifetime) {

        boolean matches(String name) {
            return name.matches(pattern.replace("<prefix>", PREFIX).replace("<name>", NAME).replace("*", ".*"));
        }
    }

    @Test
    void standalone() {
        RedisServer primary = deployment.closeAfterTest(ReplicatedRedis.start(1)).primary();
        Function<ProtocolVersion, RedisClient> clients = protocol -> {
            RedisClient client = deployment.closeAfterTest(RedisClient.create(primary.uri()));
            client.setOptions(ClientOptions.builder().protocolVersion(protocol).build());
            return client;
        };

        assertTablesDescribe(primary, clients.andThen(ReactiveRedisLocks::builder),
                clients.andThen(FencedWrites::create));
    }

    @Test
    void cluster() {
        RedisServer primary = deployment.closeAfterTest(RedisCluster.start(1, 1)).masterOf(NAME);
        Function<ProtocolVersion, RedisClusterClient> clients = protocol -> {
            RedisClusterClient client = deployment.closeAfterTest(RedisClusterClient.create(primary.uri()));
            client.setOptions(ClusterClientOptions.builder().protocolVersion(protocol).build());
            return client;
        };

        assertTablesDescribe(primary, clients.andThen(ReactiveRedisLocks::builder),
                clients.andThen(FencedWrites::create));
    }

    private void assertTablesDescribe(RedisServer server,
            Function<ProtocolVersion, ReactiveRedisLocks.Builder> builders,
            Function<ProtocolVersion, FencedWrites> writers) {
        var redis = deployment.adminConnection(server);
        try (ServerMonitor monitor = ServerMonitor.withScripts(server, (time, command) -> commands.add(command))) {
            for (ProtocolVersion protocol : List.of(ProtocolVersion.RESP3, ProtocolVersion.RESP2)) {
                useEveryFeature(connect(builders.apply(protocol)), connect(builders.apply(protocol)),
                        writers.apply(protocol));
            }
            monitor.awaitEcho(redis.echo("done"));
        }

        List<Row> keyRows = rows().filter(row -> row.lifetime() != null).toList();
        List<String> keys = commands.stream().flatMap(command -> keysOf(command, redis).stream())
                .filter(key -> !key.equals(DATA)).distinct().toList();
        assertSameNames(keyRows, keys);
        assertSameNames(rows().filter(row -> row.lifetime() == null).toList(),
                commandsLike("S?(PUBLISH|SUBSCRIBE)").map(command -> command.get(1)).toList());
        keyRows.forEach(row -> assertLifetime(row, keys.stream().filter(row::matches).map(redis::pttl)));
    }

    private ReactiveRedisLocks connect(ReactiveRedisLocks.Builder builder) {
        ReactiveRedisLocks locks = deployment.locks(builder.keyPrefix(PREFIX));
        Await.until("waiters are notified", () -> !locks.notifications().startsWith("polling"));
        return locks;
    }

    private void useEveryFeature(ReactiveRedisLocks holder, ReactiveRedisLocks waiter, FencedWrites writes) {
        int earlier = commands.size();
        RedisLock held = holder.acquire(NAME, OPTIONS.fenced().replicas(1)).block(Await.PATIENCE);
        LongWait wait = LongWait.begin(waiter, NAME, OPTIONS.readLock());
        for (String kind : List.of("-queue-", "-holder-")) {
            Await.until("a key with " + kind + " is used",
                    () -> commands.stream().skip(earlier).anyMatch(command -> command.toString().contains(kind)));
        }
        long token = held.fencingToken().orElseThrow();
        Flux.concat(writes.set(DATA, "1", token), writes.close(), waiter.inspect(NAME), held.release())
                .blockLast(Await.PATIENCE);
        wait.endWithALock();
        Flux.concat(holder.withLock(NAME, OPTIONS.permits(2), Mono::just), holder.whileLeader(NAME, Mono::just),
                        holder.singleFlight(NAME, Mono.empty(), Mono::just), holder.revoke(NAME),
                        holder.query("redislock-health"), // as the starter does
                        holder.close(), waiter.close())
                .blockLast(Await.PATIENCE);
    }

    private static void assertSameNames(List<Row> rows, List<String> names) {
        assertThat(names).isNotEmpty().allMatch(name -> rows.stream().anyMatch(row -> row.matches(name)), "listed");
        assertThat(rows).allMatch(row -> names.stream().anyMatch(row::matches), "used");
    }

    private void assertLifetime(Row row, Stream<Long> remainingMillis) {
        List<Duration> expiries = commandsLike("SET|PEXPIRE").filter(command -> row.matches(command.get(1)))
                .flatMap(DocumentedKeysTest::expiryOf).toList();
        switch (row.lifetime()) {
            case "Forever" -> assertThat(remainingMillis).as(row.pattern()).containsOnly(-1L);
            case "Never created" -> assertThat(remainingMillis).as(row.pattern()).containsOnly(-2L);
            default -> {
                Duration documented = LIFETIMES.get(row.lifetime());
                assertThat(remainingMillis).as(row.pattern()).doesNotContain(-1L);
                // A holder note gets twice what is left of the lease.
                assertThat(Collections.max(expiries)).as(row.pattern())
                        .isBetween(documented.minus(documented.dividedBy(10)), documented);
            }
        }
    }

    private static Stream<Duration> expiryOf(List<String> command) {
        int index = command.get(0).equalsIgnoreCase("PEXPIRE") ? 2 : command.indexOf("PX") + 1;
        return index == 0 ? Stream.empty() : Stream.of(Duration.ofMillis(Long.parseLong(command.get(index))));
    }

    private Stream<List<String>> commandsLike(String names) {
        return commands.stream().filter(command -> command.get(0).matches("(?i)" + names));
    }

    private static List<String> keysOf(List<String> command, RedisCommands<String, String> redis) {
        try {
            return redis.dispatch(CommandType.COMMAND, new KeyListOutput<>(StringCodec.UTF8),
                    new CommandArgs<>(StringCodec.UTF8).add("GETKEYS").addValues(command));
        } catch (RedisCommandExecutionException hasNoKeys) {
            return List.of();
        }
    }

    private static Stream<Row> rows() {
        return Documentation.section("Keys and channels").lines().filter(line -> line.startsWith("| `"))
                .map(line -> line.replaceAll("[`\\[]|]\\(.*?\\)", "").split(" *\\| *"))
                .map(cells -> new Row(cells[1], cells.length > 3 ? cells[3] : null));
    }
}
