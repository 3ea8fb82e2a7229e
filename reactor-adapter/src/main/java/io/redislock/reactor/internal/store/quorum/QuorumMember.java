package io.redislock.reactor.internal.store.quorum;

import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.StoreFailure;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.retry.Retry;

/**
 * One server of a {@link QuorumLockStore}. It may be away while the others decide, so keys are released on it later: a
 * release never overtakes a command that may set the key, and is repeated until the server answers.
 */
final class QuorumMember {

    /** About half a minute, the default expiry. */
    private static final Retry UNTIL_RELEASED = Retry.backoff(8, Duration.ofMillis(100));
    private static final Duration RELEASE_TIMEOUT = Duration.ofSeconds(2);
    /** Enough for the locks that are held when the server goes away. It never gets those that are acquired after that. */
    static final int MOST_RELEASING = 10_000;
    private static final Duration CLOSING_WAITS = Duration.ofSeconds(1);

    private record Owned(LockKey key, String value) {
    }

    private final LockStore store;
    /** What ends with each command that may still set a key. */
    private final Map<Owned, Sinks.Empty<Void>> setting = new ConcurrentHashMap<>();
    private final Set<Sinks.Empty<Void>> releasing = ConcurrentHashMap.newKeySet();

    QuorumMember(LockStore store) {
        this.store = store;
    }

    LockStore store() {
        return store;
    }

    /** Fails at once while the server is known to be away: its client would keep each command until it is back. */
    <T> Mono<T> ask(LockKey key, Function<LockStore, Mono<T>> command) {
        return Mono.defer(() -> {
            StoreFailure away = store.unreachable(key);
            return away == null ? command.apply(store) : Mono.error(away);
        });
    }

    /** For a command that may set the key to this value. */
    <T> Mono<Answer<T>> set(LockKey key, String value, Function<LockStore, Mono<Answer<T>>> command) {
        return Mono.defer(() -> {
            Owned owned = new Owned(key, value);
            Sinks.Empty<Void> over = Sinks.empty();
            setting.put(owned, over);
            Runnable end = () -> {
                setting.remove(owned, over);
                over.tryEmitEmpty();
            };
            return ask(key, command)
                    .doOnSuccess(answer -> end.run()) // before the caller can release
                    .doOnError(failure -> mayRunUntil(failure).subscribe(null, null, end))
                    .doOnCancel(end);
        });
    }

    private static Mono<Void> mayRunUntil(Throwable failure) {
        return failure instanceof StoreFailure known && known.outcomeUnknown() ? known.over() : Mono.empty();
    }

    /** One try, which follows what may still set the key. */
    Mono<Answer<OwnedReply>> release(LockKey key, String value, Duration timeout) {
        return settled(new Owned(key, value))
                .timeout(timeout, Mono.error(() ->
                        StoreFailure.withoutEffect("a command that may set the key is not over yet", null)))
                .then(ask(key, present -> present.release(key, value, timeout)));
    }

    /** Releases in the background, unless very many releases are repeated already. */
    void releaseLater(LockKey key, String value) {
        if (releasing.size() >= MOST_RELEASING) {
            return; // left to its expiry
        }
        Sinks.Empty<Void> released = Sinks.empty();
        releasing.add(released);
        settled(new Owned(key, value)).then(release(key, value, RELEASE_TIMEOUT))
                .retryWhen(UNTIL_RELEASED)
                .doFinally(end -> {
                    releasing.remove(released);
                    released.tryEmitEmpty();
                })
                .subscribe(answer -> { }, givenUp -> { });
    }

    /** Completes when no command is under way that may set the key. */
    private Mono<Void> settled(Owned owned) {
        return Mono.defer(() -> {
            Sinks.Empty<Void> command = setting.get(owned);
            return command == null ? Mono.empty() : command.asMono().then(settled(owned));
        });
    }

    Mono<Void> close() {
        return Mono.defer(() -> Mono.when(releasing.stream().map(Sinks.Empty::asMono).toList()))
                .take(CLOSING_WAITS)
                .then(Mono.defer(store::close));
    }
}
