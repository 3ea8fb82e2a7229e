package io.redislock.examples.quickstart;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisException;
import io.lettuce.core.RedisURI;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.NestedMultiOutput;
import io.lettuce.core.protocol.CommandArgs;
import io.redislock.LockOptions;
import io.redislock.reactor.ReactiveRedisLocks;
import io.redislock.reactor.RedisLock;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Documentation;
import io.redislock.testsupport.EmbeddedRedis;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Runs the documented steps that move a primary, beside two replicas, held locks and an application's connection. */
@Tag("slow")
class DocumentedPrimaryMoveTest {

    private static final Pattern CODE = Pattern.compile("`([^`]+)`");
    /** An item of a numbered list, with its indented lines. */
    private static final Pattern STEP = Pattern.compile("(?m)^\\d+\\. .*(?:\\n +.*)*");

    private final List<String> steps = STEP.matcher(Documentation.section("Moving a primary by hand")).results()
            .map(MatchResult::group).toList();
    private final List<EmbeddedRedis> started = new ArrayList<>();
    private final EmbeddedRedis old = startServer();
    private final EmbeddedRedis target = startServer();
    private final List<EmbeddedRedis> replicas = List.of(startServer(), startServer());
    private final List<EmbeddedRedis> sentinels = Stream.generate(() -> start("sentinel announce-ip 127.0.0.1",
            "sentinel monitor main 127.0.0.1 " + old.port() + " 2", "sentinel failover-timeout main 5000"))
            .limit(3).toList();
    private final RedisClient client = RedisClient.create(sentinels.stream().map(each -> "127.0.0.1:" + each.port())
            .collect(Collectors.joining(",", "redis-sentinel://", "#main")));
    private final RedisCommands<String, String> application = client.connect().sync();
    private final ReactiveRedisLocks locks = ReactiveRedisLocks.create(client);

    @BeforeEach
    void deploy() {
        application.set("cart", "full");
        replicas.forEach(replica -> run(replica, "REPLICAOF <old-host> <old-port>"));
        sentinels.forEach(sentinel -> run(sentinel, "SENTINEL DEBUG info-period 1000 tilt-period 1000"));
        awaitReply(replicas, "INFO replication", "master_link_status:up");
        awaitReply(sentinels, "INFO sentinel", "slaves=2,sentinels=3");
    }

    @AfterEach
    void stop() {
        try {
            locks.close().block(Await.PATIENCE);
        } finally {
            client.shutdown();
            started.forEach(EmbeddedRedis::close);
        }
    }

    @Test
    void documentedStepsKeepDataLocksConnectionsAndTheNextFailover() {
        LockOptions patient = locks.defaults().expiry(Duration.ofMinutes(5)).commandTimeout(Await.PATIENCE);
        RedisLock plain = locks.acquireOrFail("plain", patient).block();
        RedisLock replicated = locks.acquireOrFail("replicated", patient.replicas(2)).block();
        RedisLock renewed = locks.acquireOrFail("renewed", locks.defaults().autoRenew(Duration.ofHours(1))).block();
        client.connectPubSub().sync().subscribe("news");
        AtomicBoolean moving = new AtomicBoolean(true);
        CompletableFuture<Long> acknowledged = CompletableFuture.supplyAsync(() -> writeWhile(moving));

        moveAsDocumented();

        moving.set(false);
        assertThat(acknowledged).succeedsWithin(Await.PATIENCE);
        assertThat(replicated.extend(patient.expiry()).block()).isTrue();
        assertThat(renewed.release().block()).isTrue();

        target.kill();
        sentinels.forEach(sentinel -> run(sentinel, "SENTINEL SET <name> down-after-milliseconds 1500"));
        Await.until("a replica is promoted",
                () -> replicas.stream().anyMatch(replica -> shows(replica, "INFO replication", "role:master")));

        assertThat(application.setGet("cart", "paid")).isEqualTo("full");
        assertThat(application.get("latest")).isEqualTo("kept");
        assertThat(application.scard("orders")).isPositive().isEqualTo(acknowledged.join());
        assertThat(application.mget("plain", "replicated")).extracting(entry -> entry.getValue())
                .containsExactly(plain.value(), replicated.value());
        Await.until("the lock is extended", () -> plain.extend(patient.expiry()).onErrorReturn(false).block());
    }

    @Test
    void aFailoverBehindTheSentinelsBacksStrandsTheReplicasAndTheApplication() {
        run(target, "REPLICAOF <old-host> <old-port>");
        Await.until("it is online", () -> run(old, "INFO replication").contains(target.port() + ",state=online"));
        sentinels.forEach(sentinel -> run(sentinel, "SENTINEL REMOVE <name>"));
        run(old, "FAILOVER TO 127.0.0.1 " + target.port());
        awaitReply(List.of(target), "INFO replication", "role:master");
        sentinels.forEach(sentinel -> run(sentinel, "SENTINEL MONITOR <name> 127.0.0.1 " + target.port() + " 2"));

        awaitReply(sentinels, "INFO sentinel", "slaves=1,sentinels=3");
        assertThat(replicas).allMatch(each -> run(each, "INFO replication").contains("master_port:" + old.port()));
        assertThatThrownBy(() -> application.set("cart", "paid")).hasMessageContaining("READONLY");
    }

    private void moveAsDocumented() {
        assertThat(steps).as("the documented steps, each of which is run here").hasSize(8);

        run(target, code(1, "REPLICAOF"));
        awaitReply(List.of(target), code(1, "INFO"), code(1, "master_link_status"));

        run(target, code(2, "CONFIG SET"));
        awaitReply(sentinels, code(2, "SENTINEL REPLICAS"), code(2, "slave-priority") + ", 1,");
        sentinels.forEach(sentinel -> run(sentinel, "SENTINEL SET <name> down-after-milliseconds 2000"));
        awaitReply(sentinels, code(2, "SENTINEL MASTER"), code(2, "down-after") + ", 2000,");
        sentinels.forEach(sentinel -> run(sentinel, code(2, "SENTINEL SET")));

        run(target, "CLIENT PAUSE 1000 WRITE"); // It lags behind the next write.
        application.set("latest", "kept");
        run(old, code(3, "CLIENT PAUSE"));
        Pattern caughtUp = Pattern.compile("(?s)port=%d,state=online,%s=(\\d+),.*%s:\\1\\s"
                .formatted(target.port(), code(3, "offset"), code(3, "master_repl")));
        Await.until("it has caught up", () -> caughtUp.matcher(run(old, code(3, "INFO"))).find());

        // The operator takes longer than the Sentinels would usually wait.
        assertThat(Await.within(Duration.ofSeconds(6), () -> sentinels.stream().anyMatch(sentinel ->
                shows(sentinel, "INFO sentinel", "down,address")))).as("the pause is taken for a crash").isFalse();
        awaitReply(sentinels.subList(0, 1), code(4, "SENTINEL FAILOVER"), "OK");

        awaitReply(sentinels, code(5, "SENTINEL GET-MASTER"), ", " + target.port());
        allCode(5, "CLIENT KILL").forEach(command -> run(old, command));
        // Left alone, the subscriber would move only when the pause of 30 s ends.
        assertThat(Await.within(Duration.ofSeconds(15), () -> shows(target, "PUBSUB NUMSUB news", "news, 1")))
                .as("the subscriber has moved").isTrue();

        awaitReply(sentinels, code(6, "SENTINEL MASTER"), "port, " + target.port());
        awaitReply(replicas, code(6, "INFO"), target.port() + "\r\n" + code(6, "master_link_status"));
        old.kill();
        sentinels.forEach(sentinel -> run(sentinel, code(6, "SENTINEL SET").replace("<noted>", "30000")));

        for (EmbeddedRedis sentinel : sentinels) {
            run(sentinel, code(7, "SENTINEL RESET"));
            awaitReply(List.of(sentinel), code(7, "INFO"), code(7, "slaves="));
        }

        run(target, code(8, "CONFIG SET"));
    }

    private long writeWhile(AtomicBoolean moving) {
        long[] written = {0};
        Await.within(Duration.ofMinutes(5), () -> {
            application.sadd("orders", Long.toString(++written[0]));
            return !moving.get();
        });
        return written[0];
    }

    /** The step's only code span with this beginning, wherever it stands in the step. */
    private String code(int step, String beginning) {
        List<String> found = allCode(step, beginning);
        assertThat(found).as("the code of step %d that begins with %s", step, beginning).hasSize(1);
        return found.get(0);
    }

    private List<String> allCode(int step, String beginning) {
        List<String> found = CODE.matcher(steps.get(step - 1)).results().map(code -> code.group(1))
                .filter(code -> code.startsWith(beginning)).distinct().toList();
        assertThat(found).as("the code of step %d that begins with %s", step, beginning).isNotEmpty();
        return found;
    }

    private void awaitReply(List<EmbeddedRedis> servers, String command, String part) {
        servers.forEach(server -> Await.until(command + " shows " + part, () -> shows(server, command, part)));
    }

    /** A Sentinel that reconfigures a server also closes all its connections, which can include this one. */
    private boolean shows(EmbeddedRedis server, String command, String part) {
        try {
            return run(server, command).contains(part);
        } catch (RedisException closed) {
            return false;
        }
    }

    private String run(EmbeddedRedis server, String command) {
        String[] words = command.replace("<name>", "main").replace("<old-host> <old-port>", "127.0.0.1 " + old.port())
                .split(" ", 2);
        try (StatefulRedisConnection<String, String> connection = client.connect(RedisURI.create(server.uri()))) {
            return connection.sync().dispatch(() -> words[0].getBytes(StandardCharsets.US_ASCII),
                    new NestedMultiOutput<>(StringCodec.UTF8),
                    new CommandArgs<>(StringCodec.UTF8).addValues(words[1].split(" "))).toString();
        }
    }

    private EmbeddedRedis startServer() {
        return start("repl-diskless-sync-delay 0");
    }

    private EmbeddedRedis start(String... config) {
        EmbeddedRedis server = EmbeddedRedis.start(config);
        started.add(server);
        return server;
    }
}
