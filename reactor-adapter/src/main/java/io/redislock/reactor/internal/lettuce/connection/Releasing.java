package io.redislock.reactor.internal.lettuce.connection;

import io.redislock.internal.protocol.LockScript;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.reactor.internal.lettuce.command.ConditionalDelete;
import io.redislock.reactor.internal.lettuce.command.RedisError;
import io.redislock.reactor.internal.lettuce.command.StoreRequest;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.time.Fallback;
import io.redislock.reactor.internal.time.Time;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/** How the locks on one connection are released: by the script, until a {@link ConditionalDelete} is known to work. */
public final class Releasing {

    private final PrimaryConnection server;
    private final Fallback byScript = new Fallback(Time.SYSTEM, Duration.ofSeconds(1));
    /** A server learns no new command while its socket lives, so one that it does not know is not tried again. */
    private final List<ConditionalDelete> candidates = new CopyOnWriteArrayList<>(ConditionalDelete.values());
    private volatile @Nullable ConditionalDelete delete;

    Releasing(PrimaryConnection server) {
        this.server = server;
    }

    /** Now and then a release takes the trials along, so that none depends on a command that may be refused. */
    public Mono<Answer<OwnedReply>> release(Connections connections, String key, String value, Duration timeout) {
        ConditionalDelete known = delete;
        Mono<Answer<OwnedReply>> release = new StoreCall<>(connections, known != null ? known.release(key, value)
                : StoreRequest.script(LockScript.RELEASE, key, new String[] {value}), OwnedReply::parse, timeout);
        return !areTrialsDue() ? release : Mono.deferContextual(caller -> {
            if (areTrialsDue()) {
                byScript.failed(); // unless a trial shows otherwise
                candidates.forEach(candidate -> tryOut(candidate, key, timeout, caller));
            }
            return release;
        });
    }

    /** Without tracking this may be a proxy, and some of those hang up on an unknown command. */
    private boolean areTrialsDue() {
        return delete == null && !candidates.isEmpty() && server.isWatched() && !byScript.isOn();
    }

    private void tryOut(ConditionalDelete candidate, String key, Duration timeout, ContextView caller) {
        new StoreCall<>(server, candidate.trial(key), deleted -> deleted, timeout).contextWrite(caller)
                .subscribe(works -> {
                    delete = candidate;
                    byScript.succeeded();
                }, failure -> {
                    if (failure.getCause() != null && RedisError.of(failure.getCause()) == RedisError.UNSUPPORTED) {
                        candidates.remove(candidate);
                    }
                });
    }

    /** The server has refused the command that used to work. */
    void byScript() {
        byScript.failed();
        delete = null;
    }
}
