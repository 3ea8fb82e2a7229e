package io.redislock.reactor.internal.operator;

import java.util.ArrayList;
import java.util.List;
import reactor.util.Logger;
import reactor.util.Loggers;

/**
 * What follows from an event of a key, to be run outside its monitor: first the commands, then the signals to callers,
 * so that a subscriber that takes its time does not hold up the next attempt.
 */
public final class Steps {

    private static final Logger LOG = Loggers.getLogger("io.redislock.reactor.Steps");

    private List<Runnable> commands = List.of();
    private List<Runnable> signals = List.of();

    public void send(Runnable command) {
        commands = with(command, commands);
    }

    public void then(Runnable signal) {
        signals = with(signal, signals);
    }

    private static List<Runnable> with(Runnable step, List<Runnable> earlier) {
        if (earlier.isEmpty()) {
            return List.of(step); // mostly the only one
        }
        List<Runnable> all = earlier.size() == 1 ? new ArrayList<>(earlier) : earlier;
        all.add(step);
        return all;
    }

    public void run() {
        commands.forEach(Steps::run);
        signals.forEach(Steps::run);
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
