package io.redislock.testsupport;

import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/** The switches of a {@link FaultProxy}. Test threads set them, the event loops of its connections read them. */
final class Faults {

    private volatile boolean refusing;
    private volatile BooleanSupplier silencing = () -> false;
    private volatile boolean blackhole;
    private final Set<String> blackholeFrom = ConcurrentHashMap.newKeySet();
    private volatile Duration requestDelay = Duration.ZERO;
    private volatile Duration replyDelay = Duration.ZERO;
    private final AtomicReference<@Nullable LostReplies> lostReplies = new AtomicReference<>();
    private volatile ErrorReplies.@Nullable Order errorReplies;

    boolean refusing() {
        return refusing;
    }

    void refusing(boolean refuse) {
        refusing = refuse;
    }

    boolean silencesNextConnection() {
        return silencing.getAsBoolean();
    }

    void silencing(BooleanSupplier chosen) {
        silencing = chosen;
    }

    boolean blackhole(String client) {
        return blackhole || blackholeFrom.contains(client);
    }

    void blackhole(boolean on) {
        blackhole = on;
    }

    void blackholeFrom(String client, boolean on) {
        if (on) {
            blackholeFrom.add(client);
        } else {
            blackholeFrom.remove(client);
        }
    }

    Duration requestDelay() {
        return requestDelay;
    }

    void requestDelay(Duration delay) {
        requestDelay = notNegative(delay);
    }

    Duration replyDelay() {
        return replyDelay;
    }

    void replyDelay(Duration delay) {
        replyDelay = notNegative(delay);
    }

    ErrorReplies.@Nullable Order errorReplies() {
        return errorReplies;
    }

    void errorReplies(ErrorReplies.Order order) {
        errorReplies = order;
    }

    void loseReplies(int replies) {
        if (replies < 0) {
            throw new IllegalArgumentException("A number of replies, not " + replies);
        }
        lostReplies.set(replies == 0 ? null : new LostReplies(replies, 0));
    }

    void loseReplyAfter(int bytes) {
        lostReplies.set(new LostReplies(1, bytes));
    }

    /** The order to lose replies, if this connection has it or gets it now; else {@code null}. */
    @Nullable LostReplies lostRepliesOf(Object connection) {
        LostReplies lost = lostReplies.get();
        return lost != null && lost.isFor(connection) ? lost : null;
    }

    /** Whether a connection has begun to carry out the order. */
    boolean isLosingReplies() {
        LostReplies lost = lostReplies.get();
        return lost != null && lost.hasBegun();
    }

    /** The order was carried out, or its connection is gone. */
    void forget(LostReplies lost) {
        lostReplies.compareAndSet(lost, null);
    }

    /** Forgets the order that a closed connection had begun to carry out. */
    void forgetLostRepliesOf(Object connection) {
        LostReplies lost = lostReplies.get();
        if (lost != null && lost.isHeldBy(connection)) {
            forget(lost);
        }
    }

    void reset() {
        refusing = false;
        silencing = () -> false;
        blackhole = false;
        blackholeFrom.clear();
        requestDelay = Duration.ZERO;
        replyDelay = Duration.ZERO;
        lostReplies.set(null);
        errorReplies = null;
    }

    private static Duration notNegative(Duration delay) {
        if (delay.isNegative()) {
            throw new IllegalArgumentException("A delay cannot be negative: " + delay);
        }
        return delay;
    }

    /**
     * The order to discard some replies and then cut the connection. It belongs to the first connection that has a
     * reply. If replies of several connections were discarded, those that are not cut would take every later reply for
     * that of an earlier command.
     */
    static final class LostReplies {

        private final AtomicReference<@Nullable Object> connection = new AtomicReference<>();
        private int remaining;
        private final int bytesToPass;

        LostReplies(int replies, int bytesToPass) {
            remaining = replies;
            this.bytesToPass = bytesToPass;
        }

        /** How much of the reply the client gets all the same. */
        int bytesToPass() {
            return bytesToPass;
        }

        boolean isFor(Object candidate) {
            return connection.compareAndSet(null, candidate) || isHeldBy(candidate);
        }

        boolean hasBegun() {
            return connection.get() != null;
        }

        boolean isHeldBy(Object candidate) {
            return connection.get() == candidate;
        }

        /** Counts one reply, on the event loop of the connection. Returns whether it was the last. */
        boolean countDown() {
            return --remaining == 0;
        }
    }
}
