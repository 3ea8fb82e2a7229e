package io.redislock.reactor.work;

import static io.redislock.reactor.support.Interleavings.check;
import static io.redislock.reactor.support.Interleavings.explore;
import static io.redislock.reactor.support.Interleavings.inParallel;

import io.redislock.reactor.internal.work.LockProtectingWork;
import io.redislock.reactor.internal.work.SingleLockGuard;
import io.redislock.reactor.internal.work.WorkScope;
import io.redislock.reactor.support.Interleavings;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import reactor.core.Disposable;
import reactor.util.context.Context;

@Tag("thorough")
class WorkScopeLincheckTest {

    private static final LockProtectingWork LOCK = new SingleLockGuard(Interleavings.unusedLock());

    @Test
    void holdKeepsEveryLockThatItFindsAndEachIsReleasedOnce() {
        explore(() -> {
            AtomicInteger outerReleases = new AtomicInteger();
            AtomicInteger innerReleases = new AtomicInteger();
            WorkScope outer = begun(Context.empty(), outerReleases);
            WorkScope inner = begun(outer.contextForWork(Context.empty()), innerReleases);
            Runnable transaction = () -> {
                Disposable hold = inner.deferRelease();
                check(!outer.isRunning() || outerReleases.get() == 0, "the outer lock is kept");
                check(!inner.isRunning() || innerReleases.get() == 0, "the inner lock is kept");
                hold.dispose();
            };

            inParallel(transaction, transaction, () -> {
                inner.exitAndReleaseIfLast();
                outer.exitAndReleaseIfLast();
            });

            check(outerReleases.get() == 1 && innerReleases.get() == 1, "each lock is released once");
        });
    }

    @Test
    void holdThatIsDisposedTwiceCountsOnce() {
        explore(() -> {
            AtomicInteger releases = new AtomicInteger();
            WorkScope scope = begun(Context.empty(), releases);
            Disposable hold = scope.deferRelease();

            inParallel(hold::dispose, hold::dispose);

            check(releases.get() == 0, "the work keeps the lock");
            scope.exitAndReleaseIfLast();
            check(releases.get() == 1, "the end of the work releases it");
        });
    }

    private static WorkScope begun(Context caller, AtomicInteger releases) {
        WorkScope scope = new WorkScope(caller);
        scope.begin(LOCK, releases::incrementAndGet);
        return scope;
    }
}
