package io.redislock.reactor.internal.work;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.redislock.internal.protocol.LockKey;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Predicate;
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
 * has dropped the result. That call borrows the lease. If it cannot, because it needs another kind of lock or another
 * call has borrowed the lease, the response gives the key up.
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
     */
    public boolean keep(WorkScope handler) {
        List<UndecoratedGrantedLock> grants = handler.ownGrants();
        for (UndecoratedGrantedLock grant : grants) {
            KeptLock added = add(grant);
            if (added != null) {
                added.steps.watch(abort);
            }
        }
        return !grants.isEmpty();
    }

    private synchronized @Nullable KeptLock add(UndecoratedGrantedLock grant) {
        if (ended || find(grant.issuer(), grant.lockKey()) != null) {
            return null;
        }
        WorkScope response = WorkScope.withoutEnclosingWork();
        UndecoratedGrantedLock joined = grant.joinAfterCall(response.contextForAcquisition(Context.empty()));
        if (joined == null) {
            return null; // The handler has released it.
        }
        KeptLock added = new KeptLock(response, joined);
        kept.add(added);
        return added;
    }

    /** Returns a handle on a kept lease, or {@code null} if the call has to acquire the key itself. */
    public @Nullable UndecoratedGrantedLock lendOrGiveUp(Object issuer, LockKey key,
            Predicate<UndecoratedGrantedLock> suitable, ContextView acquisition) {
        KeptLock found;
        synchronized (this) {
            found = find(issuer, key);
            if (found == null) {
                return null;
            }
            if ((found.lock.options().isReadLock() || !found.lock.hasOtherHolders()) && suitable.test(found.lock)) {
                return found.lock.join(acquisition);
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
