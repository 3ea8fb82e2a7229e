package io.redislock.reactor.internal.holding;

import static io.redislock.reactor.support.Interleavings.check;
import static io.redislock.reactor.support.Interleavings.explore;
import static io.redislock.reactor.support.Interleavings.inParallel;

import io.redislock.reactor.internal.time.Time;
import io.redislock.reactor.internal.work.Guard;
import io.redislock.reactor.internal.work.HandleGuard;
import io.redislock.reactor.internal.work.WorkScope;
import io.redislock.reactor.support.Interleavings;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;
import reactor.util.context.Context;

@Tag("thorough")
class ReentrantHoldersLincheckTest {

    private static final Guard LOCK = new HandleGuard(Interleavings.unusedLock());
    private static final Time STOPPED = new Time() {
        @Override
        public Scheduler timers() {
            return Schedulers.parallel();
        }

        @Override
        public long nanoTime() {
            return 0;
        }

        @Override
        public long wallMillis() {
            return 0;
        }

        @Override
        public Mono<Long> delay(Duration in) {
            return Mono.never();
        }
    };

    @Test
    void onlyTheLastHolderReleasesTheKey() {
        explore(() -> {
            ReentrantHolders.Holder first = new ReentrantHolders(new Closing(STOPPED)).first();
            AtomicInteger releases = new AtomicInteger();
            Runnable nestedCall = () -> {
                ReentrantHolders.Holder joined = first.join(Context.empty());
                if (joined != null) {
                    check(releases.get() == 0, "a joined lease is not released");
                    releases.addAndGet(joined.end(true) ? 1 : 0);
                }
            };

            inParallel(nestedCall, nestedCall, () -> releases.addAndGet(first.end(true) ? 1 : 0));

            check(releases.get() == 1, "the key is released once");
        });
    }

    @Test
    void lostLeaseIsReleasedAfterAllWorkDespiteABareHandle() {
        explore(() -> {
            ReentrantHolders holders = new ReentrantHolders(new Closing(STOPPED));
            WorkScope outer = new WorkScope(Context.empty());
            WorkScope inner = new WorkScope(Context.empty());
            holders.grantTo(outer.acquiring(Context.empty()));
            ReentrantHolders.Holder joined = holders.first().join(inner.acquiring(Context.empty()));
            holders.first().join(Context.empty());
            AtomicBoolean released = new AtomicBoolean();
            Consumer<ReentrantHolders.Holder> release = holder -> {
                if (holder.end(false)) {
                    check(!outer.isRunning() && !inner.isRunning(), "no work runs at the release");
                    released.set(true);
                }
            };
            outer.begin(LOCK, () -> release.accept(holders.first()));
            inner.begin(LOCK, () -> release.accept(joined));

            inParallel(outer::exit, inner::exit);

            check(released.get(), "the key is released");
        });
    }

    @Test
    void drainRefusesOrAwaitsEachJobOnALeadersLease() {
        explore(() -> {
            Closing closing = new Closing(STOPPED);
            ReentrantHolders holders = new ReentrantHolders(closing);
            WorkScope term = new WorkScope(Context.empty());
            term.markTerm();
            holders.grantTo(term.acquiring(Context.empty()));
            Runnable job = () -> {
                ReentrantHolders.Holder joined = holders.first().join(Context.empty());
                check(closing.refusesLock(false) || !closing.isClosed(), "an admitted job is not cut off");
                joined.end(true);
            };

            inParallel(job, job, closing.close(Duration.ofHours(1), Duration.ofHours(1), () -> { })::subscribe);

            check(closing.isClosed(), "the drain does not wait for the term");
        });
    }
}
