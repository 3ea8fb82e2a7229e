package io.redislock.testsupport;

import static org.assertj.core.api.Assertions.assertThat;

import io.netty.buffer.Unpooled;
import io.netty.channel.Channel;
import io.netty.channel.embedded.EmbeddedChannel;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import reactor.core.Disposable;
import reactor.core.Disposables;
import reactor.core.scheduler.Scheduler;

class LaneTest {

    @Test
    void delayOfATenthOfAMillisecondIsNotMadeAWholeOne() {
        EmbeddedChannel target = new EmbeddedChannel();
        ManualTimer timer = new ManualTimer();
        Lane lane = new Lane(target.eventLoop(), timer, () -> false, () -> Duration.ofNanos(100_000));
        lane.leadsTo(target, Channel::close);

        lane.arrived(Unpooled.wrappedBuffer(new byte[1]));
        assertThat(target.outboundMessages()).isEmpty();
        timer.fire();
        target.runPendingTasks();

        assertThat(target.outboundMessages()).hasSize(1);
        assertThat(timer.nanos).isEqualTo(100_000);
    }

    /** Keeps one task. Its clock moves only to that task's time. */
    private static final class ManualTimer implements Scheduler {

        private long nanos;
        private long dueNanos;
        private Runnable pending = () -> { };

        void fire() {
            nanos = dueNanos;
            pending.run();
        }

        @Override
        public long now(TimeUnit unit) {
            return unit.convert(nanos, TimeUnit.NANOSECONDS);
        }

        @Override
        public Disposable schedule(Runnable task, long delay, TimeUnit unit) {
            pending = task;
            dueNanos = nanos + unit.toNanos(delay);
            return Disposables.single();
        }

        @Override
        public Disposable schedule(Runnable task) {
            return schedule(task, 0, TimeUnit.NANOSECONDS);
        }

        @Override
        public Worker createWorker() {
            throw new UnsupportedOperationException("A lane has single delays");
        }
    }
}
