package io.redislock.spring.boot.internal;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.LinkedHashMap;
import java.util.Map;
import org.springframework.context.aot.AbstractAotProcessor;

/**
 * Collects the mistakes that keep an application from starting, so that one failure reports them all. A mistake that
 * is found after the startup, as in a lazy bean, is thrown at once.
 */
public final class StartupMistakes {

    @GuardedBy("this")
    private final Map<String, LocksNotStartedException> byMessage = new LinkedHashMap<>();
    /** Ahead-of-time processing examines classes, but has no startup whose end would report them. */
    @GuardedBy("this")
    private boolean collecting = !Boolean.getBoolean(AbstractAotProcessor.AOT_PROCESSING);

    public synchronized void add(LocksNotStartedException refusal) {
        if (!collecting) {
            throw refusal;
        }
        byMessage.putIfAbsent(String.valueOf(refusal.getMessage()), refusal);
    }

    public synchronized void endStartup() {
        collecting = false;
        if (!byMessage.isEmpty()) {
            throw failure();
        }
    }

    /** Reports the mistakes that have been added, of which there must be at least one. */
    public synchronized LocksNotStartedException failure() {
        return byMessage.size() == 1 ? byMessage.values().iterator().next() : new LocksNotStartedException(
                "There are " + byMessage.size() + " mistakes in the use of locks:\n\n- "
                        + String.join("\n\n- ", byMessage.keySet()) + "\n\n", "Apply the fix that follows each.", null);
    }
}
