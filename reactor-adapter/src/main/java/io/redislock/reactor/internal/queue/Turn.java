package io.redislock.reactor.internal.queue;

import io.redislock.internal.protocol.Sharing;
import io.redislock.reactor.internal.store.QueueStore;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * What this process knows about its rivals for one key. It decides whether the process must queue before it asks for
 * the key (rule 7), and how long its callers may pass the lock among themselves, which is called a run (rule 8).
 *
 * <pre>
 *   busy ---- queue ---- first: ask ---- acquired: leave the queue, a run begins ---- run over: queue, if contended
 * </pre>
 *
 * <p>{@link ProcessQueues} keeps a turn for a moment after the key's last use. Otherwise a caller that takes the lock
 * in a loop would forget its rivals each time. Only {@link #metRival} and {@link #foundQueue} are thread-safe.
 */
public final class Turn {

    /** How long a key and its rivals are remembered, and how often a caller that loops probes for a queue. */
    public static final long MEMORY_NANOS = QueueStore.RENEWAL.toNanos() / 4;
    static final long RUN_NANOS = Duration.ofMillis(20).toNanos();

    private final int keyHash;
    /** Whether other processes are believed to want the lock. */
    private volatile boolean contended;
    private volatile boolean metRivalSinceGrant;
    /** The last grant before which a rival was seen. */
    private long rivalNanos;
    private long probedNanos;
    private boolean running;
    /** When the run began or, once the key is no longer in use, when its use ended. */
    private long sinceNanos;
    private long roundTripNanos;
    /** The last grant left room for further readers or permits, which then need not queue. */
    private boolean roomLeft;
    /** Created at the first release while callers wait here. */
    private @Nullable ProcessFairness fairness;

    Turn(String key, long now) {
        this.keyHash = key.hashCode();
        this.probedNanos = now;
    }

    boolean isRecentTurnOf(String key, long now) {
        return keyHash == key.hashCode() && now - sinceNanos < MEMORY_NANOS;
    }

    void useEnded(long now) {
        running = false;
        fairness = null;
        sinceNanos = now;
    }

    public boolean isWithinRun(long now) {
        return running && now - sinceNanos < RUN_NANOS;
    }

    /** A run serves only the callers that were waiting when it began: the rivals arrived before any later one. */
    public boolean mustQueue(Sharing wanted, long waitingSinceNanos, long now) {
        boolean servedByRun = isWithinRun(now) && waitingSinceNanos <= sinceNanos;
        return contended && !servedByRun && !hasRoomFor(wanted);
    }

    /** A process that always gets the lock never learns of rivals from a busy answer, so it probes for their queue. */
    public boolean isProbeDue(Sharing wanted, long now) {
        return !contended && now - probedNanos >= (running ? RUN_NANOS : MEMORY_NANOS) && !hasRoomFor(wanted);
    }

    private boolean hasRoomFor(Sharing wanted) {
        return roomLeft && wanted.isShared();
    }

    /** Until when this process leaves the key to clients that do not queue. */
    public long pauseEndNanos() {
        return fairness == null ? 0 : fairness.pauseEndNanos();
    }

    public void probed(long now) {
        probedNanos = now;
    }

    public void foundQueue() {
        contended = true;
    }

    public void metRival() {
        metRivalSinceGrant = true;
        contended = true;
    }

    public void heldElsewhere() {
        roomLeft = false;
        running = false;
        metRival();
        if (fairness != null) {
            fairness.heldElsewhere();
        }
    }

    /**
     * This process has acquired the lock. That begins a run, unless the attempt was made within the last one.
     *
     * @param queued whether the process was in the queue
     */
    public void acquired(boolean queued, long askedNanos, boolean withRoomLeft, long now) {
        if (metRivalSinceGrant) {
            rivalNanos = now;
        } else if (queued && now - rivalNanos > MEMORY_NANOS) {
            contended = false; // not sooner: a distant rival takes a while to queue again
        }
        if (fairness != null) {
            fairness.acquired(now, !running);
        }
        if (queued || !isWithinRun(askedNanos)) {
            sinceNanos = now;
        }
        running = true;
        metRivalSinceGrant = false;
        roomLeft = withRoomLeft;
        roundTripNanos = now - askedNanos;
    }

    /** This process has released the key, and another of its callers wants it. */
    public void released(boolean hasQueue, long now) {
        if (fairness == null) {
            fairness = new ProcessFairness(now, hasQueue);
        } else if (running && !roomLeft) {
            fairness.released(now, hasQueue, roundTripNanos);
        }
    }
}
