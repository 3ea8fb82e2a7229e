package io.redislock.reactor.internal.thread;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Marks a thread while it runs code that the library has offloaded to it. Like an event loop, it has no trace of its
 * own, and can tell when that code has returned.
 */
public final class OffloadedTask implements Runnable {

    private static final ThreadLocal<@Nullable OffloadedTask> CURRENT = new ThreadLocal<>();

    private final Runnable code;
    private @Nullable List<Runnable> followUps;

    public OffloadedTask(Runnable code) {
        this.code = code;
    }

    public static boolean isRunning() {
        return CURRENT.get() != null;
    }

    /** Returns false, and runs nothing, if the current thread is not in such a task. */
    public static boolean tryRunAfterCurrent(Runnable followUp) {
        OffloadedTask current = CURRENT.get();
        if (current == null) {
            return false;
        }
        if (current.followUps == null) {
            current.followUps = new ArrayList<>(1);
        }
        return current.followUps.add(followUp);
    }

    @Override
    public void run() {
        CURRENT.set(this);
        try {
            code.run();
        } finally {
            CURRENT.set(null);
            if (followUps != null) {
                followUps.forEach(Runnable::run);
            }
        }
    }
}
