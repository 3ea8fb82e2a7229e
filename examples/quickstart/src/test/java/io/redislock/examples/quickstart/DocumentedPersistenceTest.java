package io.redislock.examples.quickstart;

import static org.assertj.core.api.Assertions.assertThat;

import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.StatusOutput;
import io.lettuce.core.protocol.CommandArgs;
import io.lettuce.core.protocol.CommandType;
import io.redislock.testsupport.Await;
import io.redislock.testsupport.Documentation;
import io.redislock.testsupport.EmbeddedRedis;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Runs the documented steps that turn on the append-only file, on a primary and a replica that already have data. */
@Tag("slow")
class DocumentedPersistenceTest {

    private static final int KEYS = 1000;
    private static final Pattern CODE = Pattern.compile("`([^`]+)`");

    private final EmbeddedRedis primary = EmbeddedRedis.start("save 3600 1", "repl-diskless-sync-delay 0");
    private final EmbeddedRedis replica =
            EmbeddedRedis.start("save 3600 1", "replicaof " + primary.host() + " " + primary.port());

    @BeforeEach
    void fill() {
        Await.until("the replica follows", this::isLinked);
        Await.until("the snapshot for the replica has ended",
                () -> run(primary, "INFO persistence").contains("rdb_bgsave_in_progress:0"));
        on(primary, redis -> {
            redis.mset(IntStream.range(0, KEYS).boxed().collect(Collectors.toMap(n -> "cart:" + n, n -> "full")));
            return redis.save();
        });
        Await.until("the replica has the data", () -> keys(replica) == KEYS);
    }

    @AfterEach
    void stop() {
        replica.close();
        primary.close();
    }

    @Test
    void documentedStepsKeepEveryKey() throws IOException {
        for (EmbeddedRedis server : List.of(replica, primary)) {
            // In microseconds per key. Steps that did not wait for the file would now lose the data.
            run(server, "CONFIG SET rdb-key-save-delay 300");
            run(server, codeOfStep(1).get(0));
            List<String> wait = codeOfStep(2);
            Await.until("the file is complete",
                    () -> run(server, wait.get(0)).lines().toList().containsAll(wait.subList(1, wait.size())));
            addToFile(server, codeOfStep(3).get(0));
        }
        run(primary, "SET not-in-the-snapshot 1");
        Await.until("the replica has the last key", () -> keys(replica) == KEYS + 1);

        primary.kill();
        replica.restart();
        assertThat(keys(replica)).isEqualTo(KEYS + 1);
        primary.restart();
        assertThat(keys(primary)).isEqualTo(KEYS + 1);
    }

    @Test
    void onlyEditingTheFileErasesBothServers() throws IOException {
        addToFile(primary, "appendonly yes");

        primary.restart();

        assertThat(keys(primary)).isZero();
        Await.until("the replica is empty", () -> isLinked() && !run(replica, "INFO keyspace").contains("db0"));
    }

    private boolean isLinked() {
        return run(replica, "INFO replication").contains("master_link_status:up");
    }

    private static List<String> codeOfStep(int number) {
        String step = Documentation.section("Turning on persistence").split("(?m)^\\d\\. ")[number];
        return CODE.matcher(step).results().map(code -> code.group(1)).toList();
    }

    private static void addToFile(EmbeddedRedis server, String line) throws IOException {
        Path conf = Path.of(on(server, redis -> redis.configGet("dir")).get("dir"), "redis.conf");
        Files.writeString(conf, line + "\n", StandardOpenOption.APPEND);
    }

    private static long keys(EmbeddedRedis server) {
        return on(server, RedisCommands::dbsize);
    }

    private static String run(EmbeddedRedis server, String command) {
        String[] words = command.split(" ", 2);
        return on(server, redis -> redis.dispatch(CommandType.valueOf(words[0]), new StatusOutput<>(StringCodec.UTF8),
                new CommandArgs<>(StringCodec.UTF8).addValues(words[1].split(" "))));
    }

    private static <T> T on(EmbeddedRedis server, Function<RedisCommands<String, String>, T> commands) {
        try (RedisClient client = RedisClient.create(server.uri())) {
            return commands.apply(client.connect().sync());
        }
    }
}
