package io.redislock.reactor.internal.holding;

import static io.redislock.reactor.support.Interleavings.check;
import static io.redislock.reactor.support.Interleavings.explore;
import static io.redislock.reactor.support.Interleavings.inParallel;

import io.redislock.reactor.internal.closing.ShutdownPhaseTracker;
import io.redislock.reactor.internal.time.TimeSource;
import io.redislock.reactor.internal.work.LockProtectingWork;
import io.redislock.reactor.internal.work.SingleLockGuard;
import io.redislock.reactor.internal.work.WorkScope;
import io.redislock.reactor.support.Interleavings;
import java.lang.reflect.Field;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;
import reactor.util.context.Context;

@Tag("thorough")
class ReentrantHoldersLincheckTest {

    private static final LockProtectingWork LOCK = new SingleLockGuard(Interleavings.unusedLock());
    private static final TimeSource STOPPED_TIME = new TimeSource() {
        @Override
        public Scheduler timerScheduler() {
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

    private static int usualLogLevel;

    /** A drain that has to wait says so at INFO, through the logging thread. See {@link Interleavings}. */
    @BeforeAll
    static void silenceTheDrain() throws ReflectiveOperationException {
        usualLogLevel = swapLogLevel(Level.WARN.toInt());
    }

    @AfterAll
    static void restoreLogLevel() throws ReflectiveOperationException {
        swapLogLevel(usualLogLevel);
    }

    /** SLF4J's simple logger has no method that changes its level. */
    private static int swapLogLevel(int level) throws ReflectiveOperationException {
        Logger logger = LoggerFactory.getLogger("io.redislock.reactor.ReactiveRedisLocks");
        Field field = logger.getClass().getDeclaredField("currentLogLevel");
        field.setAccessible(true);
        int previous = field.getInt(logger);
        field.setInt(logger, level);
        return previous;
    }

    @Test
    void onlyTheLastHolderReleasesTheKey() {
        explore(() -> {
            ReentrantHolders.Holder first =
                    new ReentrantHolders(new ShutdownPhaseTracker(STOPPED_TIME, true)).firstHolder();
            AtomicInteger releases = new AtomicInteger();
            Runnable nestedCall = () -> {
                ReentrantHolders.Holder joined = first.addNestedHolder(Context.empty());
                if (joined != null) {
                    check(releases.get() == 0, "a joined lease is not released");
                    releases.addAndGet(joined.endAndCheckIfLast(true) ? 1 : 0);
                }
            };

            inParallel(nestedCall, nestedCall, () -> releases.addAndGet(first.endAndCheckIfLast(true) ? 1 : 0));

            check(releases.get() == 1, "the key is released once");
        });
    }

    @Test
    void lostLeaseIsReleasedAfterAllWorkDespiteABareHandle() {
        explore(() -> {
            ReentrantHolders holders = new ReentrantHolders(new ShutdownPhaseTracker(STOPPED_TIME, true));
            WorkScope outer = new WorkScope(Context.empty());
            WorkScope inner = new WorkScope(Context.empty());
            holders.recordFirstHolderWork(outer.contextForAcquisition(Context.empty()));
            ReentrantHolders.Holder joined = holders.firstHolder()
                    .addNestedHolder(inner.contextForAcquisition(Context.empty()));
            holders.firstHolder().addNestedHolder(Context.empty());
            AtomicBoolean released = new AtomicBoolean();
            Consumer<ReentrantHolders.Holder> release = holder -> {
                if (holder.endAndCheckIfLast(false)) {
                    check(!outer.isRunning() && !inner.isRunning(), "no work runs at the release");
                    released.set(true);
                }
            };
            outer.begin(LOCK, () -> release.accept(holders.firstHolder()));
            inner.begin(LOCK, () -> release.accept(joined));

            inParallel(outer::exitAndReleaseIfLast, inner::exitAndReleaseIfLast);

            check(released.get(), "the key is released");
        });
    }

    @Test
    void drainRejectsOrAwaitsEachJobOnALeadersLease() {
        explore(() -> {
            ShutdownPhaseTracker shutdown = new ShutdownPhaseTracker(STOPPED_TIME, true);
            ReentrantHolders holders = new ReentrantHolders(shutdown);
            WorkScope term = new WorkScope(Context.empty());
            term.markAsLeaderTerm();
            holders.recordFirstHolderWork(term.contextForAcquisition(Context.empty()));
            Runnable job = () -> {
                ReentrantHolders.Holder joined = holders.firstHolder().addNestedHolder(Context.empty());
                check(shutdown.mustRejectAcquisition(false) || !shutdown.isClosed(), "an admitted job is not cut off");
                joined.endAndCheckIfLast(true);
            };

            inParallel(job, job,
                    shutdown.drainAndClose(Duration.ofHours(1), Duration.ofHours(1), () -> { })::subscribe);

            check(shutdown.isClosed(), "the drain does not wait for the term");
        });
    }
}
