package io.redislock.test.internal;

import io.redislock.internal.protocol.HolderNote;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.StoredLock;
import io.redislock.reactor.internal.store.InspectionStore;
import java.time.Duration;
import java.util.function.Function;
import reactor.core.publisher.Mono;

/** An {@code InspectionStore} on an {@link InMemoryRedisSession}. A subclass decides how a command gets there. */
public abstract class InMemoryInspectionStore implements InspectionStore {

    protected abstract <T> Mono<T> send(String key, Duration timeout, Function<InMemoryRedisSession, T> command);

    @Override
    public Mono<StoredLock> readLeases(LockKey key, Duration timeout) {
        return send(key.onTheWire(), timeout, redis -> redis.readLeases(key));
    }

    @Override
    public Mono<String> readHolderNote(LockKey key, String owner, Duration timeout) {
        String note = HolderNote.noteKeyFor(key, owner);
        return send(note, timeout, redis -> redis.get(note)).flatMap(Mono::justOrEmpty);
    }

    @Override
    public Mono<Void> setHolderNote(LockKey key, String owner, String text, long lifeMillis, Duration timeout) {
        String note = HolderNote.noteKeyFor(key, owner);
        return send(note, timeout, redis -> {
            if (lifeMillis == 0) {
                redis.delete(note);
            } else {
                redis.getAndSet(note, text, Duration.ofMillis(lifeMillis));
            }
            return true;
        }).then();
    }
}
