package io.redislock.reactor.internal.lettuce;

import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.api.StatefulRedisConnection;
import io.lettuce.core.api.reactive.RedisReactiveCommands;
import io.redislock.internal.protocol.KeyChange;
import io.redislock.reactor.internal.lettuce.command.LettuceReactiveApiShim;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.PrimaryConnection;
import io.redislock.reactor.internal.thread.AsyncLogger;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import reactor.core.publisher.Flux;

/**
 * Warns if Redis may evict locks when its memory is full, as many managed services do by default.
 *
 * <p>The check is only advice, so it runs once, in the background, and any failure is ignored. It calls Lettuce
 * directly, because an error or a missing reply to a {@code StoreCall} could start replacing the connection.
 */
public final class EvictionPolicyCheck {

    /**
     * INFO is wrapped in a script that is sent with a key, because Twemproxy closes a connection that sends it
     * directly. The script first checks the ACL where the server can, because the manual's basic ACL denies INFO, and a
     * denied command would leave an entry in the ACL LOG.
     */
    private static final String READ_MEMORY_SETTINGS_SCRIPT = """
            if redis.acl_check_cmd and not redis.acl_check_cmd('INFO', 'memory') then return '' end
            return redis.call('INFO', 'memory')""";

    /**
     * A server that has paused writes for a failover holds back any script without this first line, and with it the
     * later commands on the connection, such as the health check's. Redis before 7.0 cannot compile this line.
     */
    private static final String NO_WRITES = "#!lua flags=no-writes\n";

    private static final Pattern MEMORY_LIMIT = Pattern.compile("^maxmemory:[1-9]", Pattern.MULTILINE);
    private static final Pattern POLICY = Pattern.compile("^maxmemory_policy:([\\w-]+)", Pattern.MULTILINE);

    /** The logger is separate, so that operators can turn it off and still see the warnings about outages. */
    private static final AsyncLogger LOG = AsyncLogger.of("io.redislock.reactor.EvictionPolicy");

    private EvictionPolicyCheck() {
    }

    /**
     * Checks the first candidate that is connected. Only a Redlock has several.
     *
     * @param unusedKey chooses the master on a Cluster, and is neither read nor written
     */
    public static void start(List<Connections> candidates, String unusedKey) {
        Flux.fromIterable(candidates)
                .map(connections -> connections.to(unusedKey))
                .filter(PrimaryConnection::isConnected)
                .next()
                .flatMapMany(server -> readMemorySettings(server, unusedKey))
                .onErrorComplete()
                .subscribe(EvictionPolicyCheck::warnIfEvicting);
    }

    /** The command is cancelled when the session ends, so that Lettuce does not send it again after a reconnect. */
    private static Flux<String> readMemorySettings(PrimaryConnection server, String unusedKey) {
        StatefulRedisConnection<String, String> connection = server.connection();
        if (connection == null) {
            return Flux.empty();
        }
        RedisReactiveCommands<String, String> redis = LettuceReactiveApiShim.commandsOf(connection);
        return redis.eval(NO_WRITES + READ_MEMORY_SETTINGS_SCRIPT, ScriptOutputType.VALUE, unusedKey)
                .onErrorResume(failure -> String.valueOf(failure.getMessage()).contains("Error compiling script"),
                        flagsUnknown -> redis.eval(READ_MEMORY_SETTINGS_SCRIPT, ScriptOutputType.VALUE, unusedKey))
                .ofType(String.class)
                .takeUntilOther(server.session().whenEnded());
    }

    private static void warnIfEvicting(String memorySettings) {
        Matcher policy = POLICY.matcher(memorySettings);
        if (MEMORY_LIMIT.matcher(memorySettings).find() && policy.find() && !policy.group(1).equals("noeviction")) {
            LOG.warn("The locks' Redis has a memory limit and the maxmemory-policy {}, so it can evict a lock that is "
                    + "still held, and let a second holder in. If it relies on eviction, as a cache does, give the "
                    + "locks a Redis of their own. Otherwise, set maxmemory-policy to noeviction, which makes a full "
                    + "server reject writes. " + KeyChange.WARNING, policy.group(1));
        }
    }
}
