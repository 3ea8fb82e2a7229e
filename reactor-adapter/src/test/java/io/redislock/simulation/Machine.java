package io.redislock.simulation;

import static io.redislock.simulation.EventLoop.MILLI;
import static io.redislock.simulation.EventLoop.NEVER;

import io.redislock.reactor.internal.time.Time;
import io.redislock.simulation.EventLoop.Lane;
import io.redislock.simulation.EventLoop.Task;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Scheduler;
import reactor.util.retry.Retry;
import reactor.util.retry.RetryBackoffSpec;

/** The clocks, threads and randomness of one process, which can be paused or killed. */
final class Machine implements Time {

    /** Timers fire up to this late, so those that are due together fire in any order. */
    private static final long TIMER_SLACK = MILLI / 5;

    private final EventLoop loop;
    private final Random random;
    private final boolean jitters;
    private final long clockOrigin;
    private final Scheduler timers = new MachineScheduler(() -> this);
    private final List<Task> overdue = new ArrayList<>();
    private int pauses;
    private boolean dead;

    Machine(EventLoop loop, Random random, boolean jitters) {
        this.loop = loop;
        this.random = random;
        this.jitters = jitters;
        this.clockOrigin = random.nextLong(); // as arbitrary as that of System.nanoTime()
    }

    Task after(long nanos, Lane lane, Runnable action) {
        long late = nanos > 0 && lane == Lane.SCHEDULER ? random.nextLong(TIMER_SLACK) : 0;
        return loop.at(loop.now() + Math.min(nanos, NEVER) + late, this, lane, action);
    }

    Mono<Void> sleep(long nanos, Lane lane) {
        return nanos == 0 ? Mono.empty() : Mono.create(sink -> sink.onCancel(after(nanos, lane, sink::success)));
    }

    void run(Task task) {
        if (isRunning()) {
            task.run();
        } else {
            overdue.add(task);
        }
    }

    void pause(long nanos) {
        pauses++;
        loop.at(loop.now() + nanos, () -> {
            pauses--;
            List<Lane> wakeUpOrder = Arrays.asList(Lane.values());
            Collections.shuffle(wakeUpOrder, random);
            List<Task> due = overdue.stream().sorted(Comparator.comparing(task -> wakeUpOrder.indexOf(task.lane)))
                    .toList();
            overdue.clear();
            due.forEach(this::run);
        });
    }

    void kill() {
        dead = true;
    }

    boolean isDead() {
        return dead;
    }

    boolean isRunning() {
        return pauses == 0 && !dead;
    }

    @Override
    public long nanoTime() {
        return clockOrigin + loop.now();
    }

    @Override
    public long wallMillis() {
        return loop.now() / MILLI;
    }

    @Override
    public Scheduler timers() {
        return timers;
    }

    @Override
    public Random random() {
        return random;
    }

    @Override
    public Retry backoff(RetryBackoffSpec backoff) {
        return jitters ? backoff.jitter(0).scheduler(new SeededJitter(backoff, random)) : backoff.jitter(0);
    }
}
