package io.redislock.reactor.internal.operator;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOG;

/**
 * What follows from an event of a key, to be run outside its monitor: first the commands, then the signals to callers,
 * so that a subscriber that takes its time does not hold up the next attempt.
 */
public final class Steps {

    /** Mostly there is one of each at most, which needs no list. */
    private @Nullable Runnable commands;
    private @Nullable Runnable signals;

    private record Several(List<Runnable> steps) implements Runnable {

        @Override
        public void run() {
            steps.forEach(Steps::run);
        }
    }

    public void send(Runnable command) {
        commands = with(command, commands);
    }

    public void then(Runnable signal) {
        signals = with(signal, signals);
    }

    private static Runnable with(Runnable step, @Nullable Runnable earlier) {
        if (earlier instanceof Several several) {
            several.steps.add(step);
            return several;
        }
        return earlier == null ? step : new Several(new ArrayList<>(List.of(earlier, step)));
    }

    /** Moves the steps to a new instance, and leaves this one empty. */
    public Steps take() {
        Steps taken = new Steps();
        taken.commands = commands;
        taken.signals = signals;
        commands = null;
        signals = null;
        return taken;
    }

    public void run() {
        if (commands != null) {
            run(commands);
        }
        if (signals != null) {
            run(signals);
        }
    }

    /** An exception, mostly one of a caller's subscriber, does not keep the other steps from running. */
    public static void run(Runnable step) {
        try {
            step.run();
        } catch (Throwable thrown) {
            LOG.warn("A subscriber of a lock threw", thrown);
        }
    }
}
