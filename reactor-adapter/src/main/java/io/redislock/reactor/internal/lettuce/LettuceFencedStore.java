package io.redislock.reactor.internal.lettuce;

import io.redislock.internal.protocol.DestinationKey;
import io.redislock.internal.protocol.FencedReply;
import io.redislock.internal.protocol.LockScript;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.lettuce.connection.Connections;
import io.redislock.reactor.internal.lettuce.connection.StoreCall;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.LockStore;
import java.time.Duration;
import java.util.List;
import reactor.core.publisher.Mono;

/**
 * Fenced writes to Redis. Every {@code Mono} sends one command when it is subscribed to. Errors and cancelling are as
 * in {@link LockStore}.
 */
public final class LettuceFencedStore {

    private final Connections connections;

    /** @param connections used by this store alone, and closed by it */
    public LettuceFencedStore(Connections connections) {
        this.connections = connections;
    }

    /** Sets the key unless a greater fencing token was accepted before. */
    public Mono<FencedReply> set(DestinationKey key, String value, long token, Duration timeout) {
        return script(LockScript.SET_FENCED, key, timeout, Long.toString(token), value);
    }

    /** Deletes the key unless a greater fencing token was accepted before. */
    public Mono<FencedReply> delete(DestinationKey key, long token, Duration timeout) {
        return script(LockScript.DELETE_FENCED, key, timeout, Long.toString(token));
    }

    /** Identifies the server that has this key now. */
    public Object serverOf(String keyOnTheWire) {
        return connections.to(keyOnTheWire);
    }

    /** Closes the connections, completes when that is done. Commands in flight and later ones fail. Idempotent. */
    public Mono<Void> close() {
        return connections.close();
    }

    private Mono<FencedReply> script(LockScript script, DestinationKey key, Duration timeout, String... values) {
        return new StoreCall<>(connections, StoreRequest.script(script, key.onTheWire(),
                List.of(key.companion(), key.companionOfALock()), values), FencedReply::parse, timeout)
                .map(Answer::reply);
    }
}
