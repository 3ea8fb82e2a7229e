package io.redislock.reactor.internal.overload;

import io.redislock.LockListener;
import io.redislock.reactor.internal.overload.AdmissionControl.CallOrigin;
import io.redislock.reactor.internal.overload.AdmissionControl.PendingCallCategory;
import io.redislock.reactor.internal.time.TimeSource;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.jetbrains.lincheck.datastructures.BooleanGen;
import org.jetbrains.lincheck.datastructures.ModelCheckingOptions;
import org.jetbrains.lincheck.datastructures.Operation;
import org.jetbrains.lincheck.datastructures.Param;
import org.jetbrains.lincheck.datastructures.Validate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import reactor.core.Disposable;
import reactor.core.scheduler.Scheduler;

/** However calls arrive, leave and are answered, the limits hold, each has one outcome, and no place is lost. */
@Tag("thorough")
class AdmissionControlLincheckTest {

    @Test
    void everyInterleavingKeepsTheLimitsAndLosesNothing() {
        new ModelCheckingOptions().iterations(Boolean.getBoolean("redislock.thorough") ? 40 : 4)
                .invocationsPerIteration(50).threads(3).actorsPerThread(2).actorsBefore(0).actorsAfter(0)
                .check(Calls.class);
    }

    /** Begins with one call in a window of one, another in its queue, and one free slot. */
    public static final class Calls {

        private static final int LIMIT = 3;

        private final AdmissionControl admission = new AdmissionControl(null, LIMIT, new LockListener() { },
                () -> backlog -> false);
        private final InFlightLimiter limiter = new InFlightLimiter(new StoppedTime(), 1, Runnable::run);
        private final AtomicInteger atServer = new AtomicInteger();
        private final AtomicInteger pending = new AtomicInteger();
        private final Call sent = new Call(false);
        private final Call queued = new Call(true);
        private volatile boolean exceeded;

        public Calls() {
            sent.begin(false);
            queued.begin(false);
        }

        @Operation
        public void arrive(@Param(gen = BooleanGen.class) boolean urgent) {
            new Call(true).begin(urgent);
        }

        @Operation
        public void answer() {
            sent.answer();
        }

        @Operation
        public void cancel() {
            queued.withdrawIfQueued();
        }

        @Validate
        public void everythingIsFreeAfterTheLastAnswer() {
            sent.answer();
            int free = 0;
            while (admission.tryOccupySlot(CallOrigin.NEW_WORK, 0, PendingCallCategory.FIRST_OF_KEY) != null) {
                free++;
            }
            if (exceeded || pending.get() != 0 || free != LIMIT) {
                throw new IllegalStateException("exceeded " + exceeded + ", pending " + pending + ", free " + free);
            }
        }

        private final class Call extends QueuedCommand {

            private final boolean answeredAtOnce;
            private final AtomicBoolean unanswered = new AtomicBoolean();
            private PendingCallCategory slot;

            Call(boolean answeredAtOnce) {
                super(Duration.ofSeconds(2), 0);
                this.answeredAtOnce = answeredAtOnce;
            }

            void begin(boolean urgent) {
                slot = admission.tryOccupySlot(CallOrigin.NEW_WORK, 0, PendingCallCategory.FIRST_OF_KEY);
                if (slot != null) {
                    count(pending, LIMIT);
                    sendOrEnqueue(limiter, urgent);
                }
            }

            @Override
            protected void send(Duration left) {
                count(atServer, 1);
                unanswered.set(true);
                if (answeredAtOnce) {
                    answer();
                }
            }

            void answer() {
                if (unanswered.getAndSet(false)) {
                    atServer.decrementAndGet();
                    releaseSlotAfterReply();
                    end();
                }
            }

            @Override
            protected void onNotSent(Throwable failure) {
                end();
            }

            private void end() {
                pending.decrementAndGet();
                admission.releaseSlot(slot);
            }

            private void count(AtomicInteger calls, int most) {
                if (calls.incrementAndGet() > most) {
                    exceeded = true;
                }
            }
        }
    }

    /** No timer fires, so none can rescue a forgotten call. */
    private static final class StoppedTime implements TimeSource, Scheduler {

        @Override
        public long nanoTime() {
            return 0;
        }

        @Override
        public long wallMillis() {
            return 0;
        }

        @Override
        public Scheduler timerScheduler() {
            return this;
        }

        @Override
        public Disposable schedule(Runnable task) {
            return () -> { };
        }

        @Override
        public Disposable schedule(Runnable task, long delay, TimeUnit unit) {
            return schedule(task);
        }

        @Override
        public Worker createWorker() {
            throw new UnsupportedOperationException();
        }
    }
}
