package io.redislock.reactor.internal.composed;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.LockLostException;
import io.redislock.LockOptions;
import io.redislock.internal.protocol.LockKey;
import io.redislock.reactor.internal.work.CallContext;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;

import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.ContextView;

/**
 * The locks that were acquired inside one transaction.
 *
 * <p><b>The problem.</b> A call that ends inside a transaction would release its lock before its writes are committed,
 * and the next holder would read the old rows. The call cannot wait for the commit, which waits for its result.
 *
 * <p><b>The design.</b> The transaction joins the lease as a further holder, like a reentrant call, so the key is
 * released when both have ended. A later call for that key would now wait for its own transaction, or for one that it
 * has suspended, so it joins the lease too. Such calls must still exclude each other, and take turns at the
 * {@link KeptKey}.
 */
public final class TransactionLocks {

    private record Id(Object issuer, LockKey key) {
    }

    /** It is static, so that it also covers locks that the application has built itself. */
    private static volatile TransactionFinder finder = (context, key) -> null;

    @GuardedBy("this")
    private final Map<Id, KeptKey> keys = new HashMap<>();
    private volatile boolean ended;

    public static void setFinder(TransactionFinder installed) {
        finder = installed;
    }

    /** Returns {@code null} if no transaction matters for this call. Call this on the subscribing thread. */
    public static TransactionFinder.@Nullable Enclosing findAround(ContextView call, LockKey key, LockOptions options) {
        return options.permits().isPresent() || CallContext.of(call).isForLeaderTerm() ? null
                : finder.find(call, key.name());
    }

    /** Returns {@code null} once the transaction has ended. */
    synchronized @Nullable KeptKey findOrAdd(Object issuer, LockKey key) {
        return ended ? null : keys.computeIfAbsent(new Id(issuer, key), absent -> new KeptKey());
    }

    synchronized @Nullable KeptKey find(Object issuer, LockKey key) {
        return keys.get(new Id(issuer, key));
    }

    public boolean hasEnded() {
        return ended;
    }

    /** Reads the clock. */
    public Optional<LockLostException> findLoss() {
        return snapshot().stream().map(KeptKey::errorIfLost).filter(Objects::nonNull).findFirst();
    }

    /** The result completes when the releases are answered. They go on even if its subscriber cancels. */
    public Mono<Void> end() {
        return Mono.defer(() -> {
            List<KeptKey> all;
            synchronized (this) {
                ended = true;
                all = snapshot();
                keys.clear();
            }
            return Mono.whenDelayError(all.stream().map(KeptKey::end).toList());
        }).onErrorComplete().cache();
    }

    private synchronized List<KeptKey> snapshot() {
        return List.copyOf(keys.values());
    }
}
