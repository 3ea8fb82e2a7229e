package io.redislock.reactor.observing;

import io.redislock.internal.protocol.AcquireReply;
import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.internal.protocol.OwnerToken;
import io.redislock.internal.protocol.TakeReply;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.Fencing;
import io.redislock.reactor.internal.store.InspectionStore;
import io.redislock.reactor.internal.store.KeyWatcher;
import io.redislock.reactor.internal.store.LockStore;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/** A store that notes what each command sees of the trace, under the name of the command. */
record SeeingStore(LockStore store, SeenTrace seen) implements LockStore {

    @Override
    public void watch(KeyWatcher watcher) {
        store.watch(watcher);
    }

    @Override
    public boolean isWatched(String keyOnTheWire) {
        return store.isWatched(keyOnTheWire);
    }

    @Override
    public Mono<Answer<AcquireReply>> acquire(LockKey key, OwnerToken token, Duration expiry,
            @Nullable Fencing fencing, Duration timeout) {
        return seen.at("acquire").then(store.acquire(key, token, expiry, fencing, timeout));
    }

    @Override
    public Mono<Answer<TakeReply>> take(LockKey key, String value, Duration expiry, Duration timeout) {
        return seen.at("take").then(store.take(key, value, expiry, timeout));
    }

    @Override
    public Mono<Answer<OwnedReply>> release(LockKey key, String value, Duration timeout) {
        return seen.at("release").then(store.release(key, value, timeout));
    }

    @Override
    public Mono<Answer<OwnedReply>> evict(LockKey key, Duration timeout) {
        return seen.at("evict").then(store.evict(key, timeout));
    }

    @Override
    public Mono<Answer<OwnedReply>> extend(LockKey key, String value, Duration expiry, Duration timeout) {
        return seen.at("extend").then(store.extend(key, value, expiry, timeout));
    }

    @Override
    public Mono<Answer<OwnedReply>> prolong(LockKey key, String value, Duration expiry, @Nullable Fencing fencing,
            Duration timeout) {
        return seen.at("prolong").then(store.prolong(key, value, expiry, fencing, timeout));
    }

    @Override
    public Mono<Answer<Optional<String>>> query(LockKey key, Duration timeout) {
        return seen.at("query").then(store.query(key, timeout));
    }

    @Override
    public InspectionStore inspection() {
        return store.inspection();
    }

    @Override
    public Mono<Void> close() {
        return store.close();
    }
}
