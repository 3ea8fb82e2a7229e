package io.redislock.reactor.internal.work;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.internal.protocol.LockKey;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;
import reactor.util.context.Context;
import reactor.util.context.ContextView;

/**
 * The locks that one HTTP request keeps until its response has been written.
 *
 * <p><b>The problem.</b> The server reads a body only after the handler has emitted its response, and a call emits only
 * after its release. A hold on the handler's {@link WorkScope} would thus wait for itself.
 *
 * <p><b>The design.</b> The response joins the handler's leases, as a reentrant call would, and counts as work of its
 * own. The handler's call ends as usual, and the keys stay locked.
 *
 * <p>The request must not wait for its own response. It may lock such a key again in the body, in a filter, or after it
 * has dropped the result. Such calls borrow the lease, one at a time. A call that needs another kind of lock is refused
 * if the body is a publisher, whose remaining steps would otherwise run unlocked. For any other body, such as a file,
 * the response gives the key up.
 */
public final class ResponseLocks {

    @GuardedBy("this")
    private final List<KeptLock> kept = new ArrayList<>();
    @GuardedBy("this")
    private boolean ended;
    private volatile Consumer<Throwable> abort = loss -> { };

    /** @param action aborts the response. It may run more than once, on any thread. */
    public void onLoss(Consumer<Throwable> action) {
        abort = action;
    }

    /**
     * Keeps the locks of running work, but not those that enclose it. Returns false if it has none that the library
     * itself has granted.
     *
     * @param publisher whether the body is known to be a publisher
     */
    public boolean keep(WorkScope handler, boolean publisher) {
        List<UndecoratedGrantedLock> grants = handler.ownGrants();
        for (UndecoratedGrantedLock grant : grants) {
            KeptLock added = add(grant, publisher);
            if (added != null) {
                added.steps.watch(abort);
            }
        }
        return !grants.isEmpty();
    }

    private synchronized @Nullable KeptLock add(UndecoratedGrantedLock grant, boolean publisher) {
        if (ended) {
            return null;
        }
        KeptLock earlier = find(grant.issuer(), grant.lockKey());
        if (earlier != null) {
            earlier.forPublisher |= publisher;
            return null;
        }
        WorkScope response = WorkScope.withoutEnclosingWork();
        UndecoratedGrantedLock joined = grant.joinAfterCall(response.contextForAcquisition(Context.empty()));
        if (joined == null) {
            return null; // The handler has released it.
        }
        KeptLock added = new KeptLock(response, joined);
        added.forPublisher = publisher;
        kept.add(added);
        return added;
    }

    public synchronized boolean keeps(Object issuer, LockKey key) {
        return find(issuer, key) != null;
    }

    /**
     * Returns a handle on a kept lease, or {@code null} if the key is not kept, or another call has borrowed it.
     *
     * @param refusal returns the error for a call that cannot share the given lease, or else {@code null}
     */
    public @Nullable UndecoratedGrantedLock lendOrGiveUp(Object issuer, LockKey key,
            Function<UndecoratedGrantedLock, @Nullable RuntimeException> refusal, ContextView acquisition) {
        KeptLock found;
        synchronized (this) {
            found = find(issuer, key);
            if (found == null) {
                return null;
            }
            RuntimeException refused = refusal.apply(found.lock);
            if (refused == null) {
                return found.lock.options().isReadLock() || !found.lock.hasOtherHolders()
                        ? found.lock.join(acquisition) : null;
            }
            if (found.forPublisher) {
                throw refused;
            }
            kept.remove(found);
        }
        found.steps.end(null);
        return null;
    }

    @GuardedBy("this")
    private @Nullable KeptLock find(Object issuer, LockKey key) {
        for (KeptLock candidate : kept) {
            if (candidate.lock.issuer() == issuer && candidate.lock.lockKey().equals(key)) {
                return candidate;
            }
        }
        return null;
    }

    /** @param onReleased called after all releases, with the loss of a lock or {@code null} */
    public void release(Consumer<@Nullable Throwable> onReleased) {
        List<KeptLock> all;
        synchronized (this) {
            ended = true;
            all = List.copyOf(kept);
            kept.clear();
        }
        if (all.isEmpty()) {
            onReleased.accept(null);
            return;
        }
        all.forEach(one -> one.steps.end(null));
        Mono.when(all.stream().map(one -> one.released.asMono()).toList())
                .subscribe(null, onReleased::accept, () -> onReleased.accept(null));
    }

    private static final class KeptLock {

        final UndecoratedGrantedLock lock;
        final WorkProtocol steps;
        final Sinks.Empty<Void> released = Sinks.empty();
        boolean forPublisher;

        KeptLock(WorkScope response, UndecoratedGrantedLock lock) {
            this.lock = lock;
            this.steps = new WorkProtocol(response, lock, Context.empty());
            steps.begin(loss -> {
                if (loss == null) {
                    released.tryEmitEmpty();
                } else {
                    released.tryEmitError(loss);
                }
            });
        }
    }
}
