package io.redislock.testsupport;

import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.EventLoop;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import reactor.core.Disposable;
import reactor.core.scheduler.Scheduler;
import reactor.core.scheduler.Schedulers;

/**
 * One direction of a relayed connection: a queue of chunks, which are passed on in order, after their delay and while
 * nothing blocks the direction. The end of the stream is the last entry, so it cannot overtake the chunks.
 *
 * <p>All of it runs on one event loop. The number of held chunks has no bound, because tests send little.
 */
final class Lane {

    // Not the event loop: with NIO its timers are up to a millisecond late, longer than many a network takes.
    private static final Scheduler TIMER = Schedulers.newSingle("fault-proxy-timer", true);

    private final EventLoop loop;
    private final Scheduler timer;
    private final BooleanSupplier blocked;
    private final Supplier<Duration> delay;
    private final Queue<Chunk> chunks = new ArrayDeque<>();

    private @Nullable Channel target;
    private @Nullable Consumer<Channel> onEnd;
    private boolean shut;
    private @Nullable Long notBefore;
    private @Nullable Disposable wakeUp;

    Lane(EventLoop loop, BooleanSupplier blocked, Supplier<Duration> delay) {
        this(loop, TIMER, blocked, delay);
    }

    Lane(EventLoop loop, Scheduler timer, BooleanSupplier blocked, Supplier<Duration> delay) {
        this.loop = loop;
        this.timer = timer;
        this.blocked = blocked;
        this.delay = delay;
    }

    /** Bytes that arrived, or the end of the stream without any. */
    private record Chunk(@Nullable ByteBuf bytes, long arrival) {}

    /** Sets where the chunks go, and what to do with that channel after them. Until this is called, they wait. */
    void leadsTo(Channel channel, Consumer<Channel> atTheEnd) {
        target = channel;
        onEnd = atTheEnd;
        drain();
    }

    /** Takes over the reference to the bytes. */
    void arrived(ByteBuf bytes) {
        chunks.add(new Chunk(bytes, now()));
        drain();
    }

    void ended() {
        chunks.add(new Chunk(null, now()));
        drain();
    }

    /** Whether bytes, or the end of the stream, wait here. */
    boolean isHolding() {
        return !chunks.isEmpty();
    }

    /** Lets nothing pass until {@link #openIn} or {@link #open}, regardless of the switches. */
    void shut() {
        shut = true;
    }

    /** Ends {@link #shut} after this time. */
    void openIn(Duration time) {
        shut = false;
        notBefore = now() + time.toNanos();
        drain();
    }

    /** Ends {@link #shut}. */
    void open() {
        shut = false;
        drain();
    }

    /** Drops everything that waits here. */
    void discard() {
        for (Chunk chunk = chunks.poll(); chunk != null; chunk = chunks.poll()) {
            if (chunk.bytes != null) {
                chunk.bytes.release();
            }
        }
    }

    /** Passes on what may pass now. Called when something arrives, when a switch changes, and when a delay is over. */
    void drain() {
        Channel to = target;
        if (to == null || shut || blocked.getAsBoolean()) {
            return;
        }
        boolean written = false;
        for (Chunk next = chunks.peek(); next != null; next = chunks.peek()) {
            long wait = timeOf(next) - now();
            if (wait > 0) {
                wakeUpIn(wait);
                break;
            }
            chunks.remove();
            if (next.bytes != null) {
                to.write(next.bytes);
                written = true;
            } else if (onEnd != null) {
                onEnd.accept(to);
            }
        }
        if (written) {
            to.flush();
        }
    }

    // Computed each time, so that a change of the delay applies to chunks that already wait.
    private long timeOf(Chunk chunk) {
        long due = chunk.arrival + delay.get().toNanos();
        Long hold = notBefore;
        return hold == null || due - hold > 0 ? due : hold;
    }

    /** In nanoseconds, a scheduler reads the monotonic clock. */
    private long now() {
        return timer.now(TimeUnit.NANOSECONDS);
    }

    private void wakeUpIn(long nanos) {
        if (wakeUp != null) {
            wakeUp.dispose();
        }
        wakeUp = timer.schedule(() -> loop.execute(this::drain), nanos, TimeUnit.NANOSECONDS);
    }
}
