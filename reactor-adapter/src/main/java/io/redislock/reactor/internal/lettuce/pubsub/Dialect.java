package io.redislock.reactor.internal.lettuce.pubsub;

import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.api.reactive.RedisReactiveCommands;
import io.lettuce.core.pubsub.api.reactive.RedisPubSubReactiveCommands;
import io.redislock.reactor.internal.lettuce.command.PublishingScript;
import io.redislock.reactor.internal.lettuce.command.RedisError;
import io.redislock.reactor.internal.lettuce.command.SameSlot;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import reactor.core.publisher.Mono;

/** The two kinds of Pub/Sub, and their channel names, which are protocol shared with other releases. */
enum Dialect {

    CLASSIC("PUBLISH", "+publish +subscribe +unsubscribe"),
    /** On a Cluster since Redis 7. Its messages stay within the shard. */
    SHARDED("SPUBLISH", "+spublish +ssubscribe +sunsubscribe");

    private static final String PREFIX = "redislock:";

    private final String publish;
    private final String commands;
    private final Map<String, PublishingScript> scripts = new ConcurrentHashMap<>();

    Dialect(String publish, String commands) {
        this.publish = publish;
        this.commands = commands;
    }

    String channelOf(String key) {
        return this == SHARDED ? SameSlot.suffixed(PREFIX + key, key) : PREFIX + key;
    }

    String keyOf(String channel) {
        return channel.substring(PREFIX.length(), channel.length() - (this == SHARDED ? SameSlot.SUFFIX_LENGTH : 0));
    }

    PublishingScript publishing(String script) {
        return scripts.computeIfAbsent(script, body -> new PublishingScript(body, publish));
    }

    /** As ACL rules. */
    String permissions() {
        return '&' + PREFIX + "* " + commands;
    }

    Mono<Long> publish(RedisPubSubReactiveCommands<String, String> redis, String key) {
        return this == SHARDED ? redis.spublish(channelOf(key), "") : redis.publish(channelOf(key), "");
    }

    /** Publishes as releases do. A script without keys needs no permission for one, but some servers insist on one. */
    Mono<Void> publishFromScript(RedisReactiveCommands<String, String> redis, String key) {
        Function<String[], Mono<Void>> script = keys -> redis.eval("return redis.call('" + publish + "', ARGV[1], '')",
                ScriptOutputType.INTEGER, keys, channelOf(key)).then();
        return script.apply(new String[0]).onErrorResume(
                failure -> failure instanceof RedisCommandExecutionException
                        && RedisError.of(failure) == RedisError.OTHER,
                keyless -> script.apply(new String[] {key}));
    }

    Mono<Void> subscribe(RedisPubSubReactiveCommands<String, String> redis, String key) {
        return this == SHARDED ? redis.ssubscribe(channelOf(key)) : redis.subscribe(channelOf(key));
    }

    Mono<Void> unsubscribe(RedisPubSubReactiveCommands<String, String> redis, String key) {
        return this == SHARDED ? redis.sunsubscribe(channelOf(key)) : redis.unsubscribe(channelOf(key));
    }
}
