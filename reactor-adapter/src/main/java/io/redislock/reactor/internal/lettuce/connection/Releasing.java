package io.redislock.reactor.internal.lettuce.connection;

import io.redislock.internal.protocol.LockScript;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.reactor.internal.lettuce.command.ConditionalDelete;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.StoreFailure;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/** How the locks on one connection are released: by the script, until a {@link ConditionalDelete} is known to work. */
public final class Releasing {

    private static final Duration TRY_AGAIN_AFTER = Duration.ofSeconds(1);

    private final PrimaryConnection server;
    private final AtomicBoolean tried = new AtomicBoolean();
    private volatile @Nullable ConditionalDelete delete;

    Releasing(PrimaryConnection server) {
        this.server = server;
    }

    /** The first release takes the trials along, so that no release depends on a command that may be unknown. */
    public Mono<Answer<OwnedReply>> release(Connections connections, String key, String value, Duration timeout) {
        ConditionalDelete known = delete;
        Mono<Answer<OwnedReply>> release = new StoreCall<>(connections, known != null ? known.release(key, value)
                : StoreRequest.script(LockScript.RELEASE, key, new String[] {value}), OwnedReply::parse, timeout);
        // Without tracking this may be a proxy, and some of those hang up on an unknown command.
        return tried.get() || !server.isWatched() ? release : Mono.deferContextual(caller -> {
            if (tried.compareAndSet(false, true)) {
                for (ConditionalDelete candidate : ConditionalDelete.values()) {
                    new StoreCall<>(server, candidate.trial(key), deleted -> deleted, timeout).contextWrite(caller)
                            .subscribe(works -> delete = candidate, this::trialFailed);
                }
            }
            return release;
        });
    }

    /** Only a refusal settles the matter. */
    private void trialFailed(Throwable failure) {
        if (failure instanceof StoreFailure store && store.outcomeUnknown()) {
            Time.SYSTEM.schedule(() -> tried.set(delete != null), TRY_AGAIN_AFTER);
        }
    }

    void byScript() {
        delete = null;
    }
}
