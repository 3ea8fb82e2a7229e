package io.redislock.reactor.internal.lettuce.pubsub;

import io.lettuce.core.RedisCommandExecutionException;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.api.reactive.RedisReactiveCommands;
import io.lettuce.core.pubsub.api.reactive.RedisPubSubReactiveCommands;
import io.redislock.reactor.internal.lettuce.command.PublishingScript;
import io.redislock.reactor.internal.lettuce.command.RedisErrorKind;
import io.redislock.reactor.internal.lettuce.command.SameSlotNames;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import reactor.core.publisher.Mono;

/**
 * Classic and sharded Pub/Sub. The channel names must not change, or processes that run different versions of this
 * library would miss each other's messages.
 */
enum PubSubDialect {

    CLASSIC("PUBLISH", "+publish +subscribe +unsubscribe"),
    /** A Cluster has sharded Pub/Sub since Redis 7. Its messages stay within the shard. */
    SHARDED("SPUBLISH", "+spublish +ssubscribe +sunsubscribe");

    private static final String CHANNEL_PREFIX = "redislock:";

    private final String publishCommand;
    private final String aclCommandRules;
    private final Map<String, PublishingScript> scripts = new ConcurrentHashMap<>();

    PubSubDialect(String publishCommand, String aclCommandRules) {
        this.publishCommand = publishCommand;
        this.aclCommandRules = aclCommandRules;
    }

    String channelOf(String key) {
        return this == SHARDED ? SameSlotNames.appendSlotSuffix(CHANNEL_PREFIX + key, key) : CHANNEL_PREFIX + key;
    }

    String keyOfChannel(String channel) {
        return channel.substring(CHANNEL_PREFIX.length(),
                channel.length() - (this == SHARDED ? SameSlotNames.SUFFIX_LENGTH : 0));
    }

    PublishingScript publishingScriptFor(String script) {
        return scripts.computeIfAbsent(script, body -> new PublishingScript(body, publishCommand));
    }

    String requiredAclRules() {
        return '&' + CHANNEL_PREFIX + "* " + aclCommandRules;
    }

    Mono<Long> publish(RedisPubSubReactiveCommands<String, String> redis, String key) {
        return this == SHARDED ? redis.spublish(channelOf(key), "") : redis.publish(channelOf(key), "");
    }

    /**
     * The script is first sent without keys, so that it needs no ACL permission for one. Some servers reject such a
     * script, so after an unrecognized error it is sent again with the key.
     */
    Mono<Void> publishTestMessageFromScript(RedisReactiveCommands<String, String> redis, String key) {
        Function<String[], Mono<Void>> script = keys ->
                redis.eval("return redis.call('" + publishCommand + "', ARGV[1], '')",
                ScriptOutputType.INTEGER, keys, channelOf(key)).then();
        return script.apply(new String[0]).onErrorResume(
                failure -> failure instanceof RedisCommandExecutionException
                        && RedisErrorKind.of(failure) == RedisErrorKind.OTHER,
                keyless -> script.apply(new String[] {key}));
    }

    Mono<Void> subscribe(RedisPubSubReactiveCommands<String, String> redis, String key) {
        return this == SHARDED ? redis.ssubscribe(channelOf(key)) : redis.subscribe(channelOf(key));
    }

    Mono<Void> unsubscribe(RedisPubSubReactiveCommands<String, String> redis, String key) {
        return this == SHARDED ? redis.sunsubscribe(channelOf(key)) : redis.unsubscribe(channelOf(key));
    }
}
