package io.redislock.reactor.internal.lettuce;

import io.redislock.internal.protocol.OwnedReply;
import io.redislock.reactor.internal.lettuce.command.ReplyType;
import io.redislock.reactor.internal.lettuce.command.StoreCommand.Purpose;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.StoreCall;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.ProcessQueueStore;
import io.redislock.reactor.internal.store.StoreFailure;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * The Redis commands for one lock's queue. On a Cluster, the queue's keys are in the lock's slot. The queue uses only
 * commands that locks need anyway, each on a single key.
 *
 * @param pubSub announces changes on a server without tracking; {@code null} where tracking works
 */
record LettuceQueueStore(Connections connections, String lockKey, @Nullable PubSubNotifyingCommandRunner pubSub,
        ContextView context)
        implements ProcessQueueStore {

    private static final String KEY_LIFETIME_MILLIS = Long.toString(KEY_LIFETIME.toMillis());
    private static final String SET_SCRIPT = "redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2]) return 1";
    /**
     * An empty new value deletes the key. An absent key is set and deleted at once, because tracking would otherwise
     * remember its name from the GET until a write that may never come, which leaks memory in Redis.
     */
    private static final String COMPARE_AND_SET_SCRIPT = """
            local held = redis.call('GET', KEYS[1])
            if held and held ~= ARGV[1] then return end
            redis.call('SET', KEYS[1], ARGV[2], 'PX', ARGV[3])
            if not held or ARGV[2] == '' then redis.call('DEL', KEYS[1]) end""";

    @Override
    public ProcessQueueStore withContext(ContextView caller) {
        return new LettuceQueueStore(connections, lockKey, pubSub, caller);
    }

    @Override
    public Mono<Answer<Optional<String>>> getAndSet(String key, String value) {
        return sendRequest(StoreRequest.swap(queueKeyInLockSlot(key), value, KEY_LIFETIME_MILLIS));
    }

    @Override
    public Mono<?> setAndNotify(String key, String value) {
        if (pubSub == null || connections.to(lockKey).unreachable(Duration.ZERO) != null) {
            return getAndSet(key, value);
        }
        return pubSub.runPublishingScript(SET_SCRIPT, queueKeyInLockSlot(key),
                new String[] {value, KEY_LIFETIME_MILLIS}, ReplyType.INTEGER,
                request -> new StoreCall<>(connections, request, OwnedReply::parse, KEY_LIFETIME).as(Purpose.HELPER),
                getAndSet(key, value).map(set -> new Answer<>(OwnedReply.DONE, set.resent()))).contextWrite(context);
    }

    @Override
    public Mono<Answer<Optional<String>>> readAndWatchNode(String key) {
        String node = queueKeyInLockSlot(key);
        Mono<Answer<Optional<String>>> read = sendRequest(StoreRequest.get(node));
        PubSubNotifyingCommandRunner untracked = pubSub;
        return untracked == null ? read
                : read.doOnNext(answer -> untracked.subscriptionsFor(lockKey)
                        .ifPresent(subscriptions ->
                                subscriptions.onQueueNodeRead(node, answer.reply())));
    }

    @Override
    public Mono<Boolean> renewIfExists(String key) {
        return sendRequest(StoreRequest.expire(queueKeyInLockSlot(key), KEY_LIFETIME_MILLIS))
                .map(answer -> answer.reply() == 1);
    }

    @Override
    public Mono<?> compareAndSet(String key, String expected, @Nullable String value) {
        return sendRequest(StoreRequest.eval(COMPARE_AND_SET_SCRIPT, queueKeyInLockSlot(key), expected,
                value == null ? "" : value, KEY_LIFETIME_MILLIS));
    }

    /**
     * Processes that use Pub/Sub form a separate queue. A mixed queue would get stuck, because a process that uses
     * tracking publishes nothing, and so would not wake a Pub/Sub process behind it.
     */
    private String queueKeyInLockSlot(String key) {
        return connections.inSlotOf(lockKey, pubSub == null ? key : key + ":pubsub");
    }

    private <R> Mono<Answer<R>> sendRequest(StoreRequest<R> request) {
        StoreFailure unreachable = connections.to(request.key()).unreachable(Duration.ZERO);
        return unreachable != null ? Mono.error(unreachable)
                : new StoreCall<R, R>(connections, request, reply -> reply, KEY_LIFETIME).as(Purpose.HELPER)
                        .contextWrite(context);
    }
}
