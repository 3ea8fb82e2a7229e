package io.redislock.reactor.internal.waiting;

import io.redislock.reactor.internal.holding.Closing;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.QueueStore;
import io.redislock.reactor.internal.time.Fallback;
import io.redislock.reactor.internal.time.Log;
import io.redislock.reactor.internal.time.Time;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReferenceArray;
import org.jspecify.annotations.Nullable;

/** What the queues of all keys share in this process: names, limits, and a short memory of keys that were just used. */
final class ProcessQueues {

    /** Follows the lock's key, so that ACL patterns cover it. Its random part keeps it apart from users' keys. */
    private static final String MARK = ":redislock-queue-7f3a9c51e2d84b60:";
    /** The commands of a place bypass the window, so there is a bound. Further keys are waited for without order. */
    private static final int MOST_PLACES = 1024;
    /** Precedes the rank in an id. Earlier releases write none, and take ids as they are. */
    private static final char RANK = '/';
    private static final int REMEMBERED = 1024;
    private static final Log LOG = Log.of(ProcessQueues.class);

    private final LockStore store;
    private final Closing closing;
    private final Fallback withoutQueue;
    private final Time time;
    private final String process;
    private final AtomicLong joins = new AtomicLong();
    private final AtomicInteger places = new AtomicInteger();
    private final AtomicReferenceArray<@Nullable Turn> recent = new AtomicReferenceArray<>(REMEMBERED);

    ProcessQueues(LockStore store, Closing closing, Time time) {
        this.store = store;
        this.closing = closing;
        this.withoutQueue = new Fallback(time, QueueStore.LIFE);
        this.time = time;
        this.process = Long.toHexString(time.random().nextLong()) + '-';
    }

    Time time() {
        return time;
    }

    static String tail(String key) {
        return node(key, "tail");
    }

    static String node(String key, String id) {
        return key + MARK + id;
    }

    /** The lock whose queue this key belongs to; {@code null} if there is none. */
    static @Nullable String lockOf(String queueKey) {
        int end = queueKey.lastIndexOf(MARK);
        return end < 0 ? null : queueKey.substring(0, end);
    }

    /** Zero for an id that names none. */
    static int rankOf(String id) {
        try {
            int mark = id.lastIndexOf(RANK);
            return mark < 0 ? 0 : Integer.parseInt(id, mark + 1, id.length(), 10);
        } catch (NumberFormatException foreign) {
            return 0;
        }
    }

    /** Whether a place need not wait for the one ahead of it. */
    static boolean outranks(String id, String ahead) {
        return rankOf(ahead) > 0 && rankOf(id) > rankOf(ahead);
    }

    boolean isAvailable(String key) {
        return storeOf(key) != null;
    }

    private @Nullable QueueStore storeOf(String key) {
        return withoutQueue.isOn() || places.get() >= MOST_PLACES ? null : store.queue(key);
    }

    /** A place that has not joined yet, and that counts until {@link #left}; {@code null} without a queue. */
    @Nullable Place newPlace(Waiter waiter, Runnable onRival, Runnable onChange) {
        String key = waiter.key().onTheWire();
        QueueStore queue = storeOf(key);
        if (queue == null) {
            return null;
        }
        places.incrementAndGet();
        String id = process + joins.incrementAndGet() + RANK + waiter.kind().rank();
        return new Place(this, queue.in(waiter.context()), key, id, onRival, onChange, closing.delayClose());
    }

    void left(Closing.Pending place) {
        places.decrementAndGet();
        place.done();
    }

    /** Renews the tail to find out, because Redis would track a read of the absent key for ever. */
    void ifQueueExists(Waiter waiter, Runnable then) {
        String key = waiter.key().onTheWire();
        QueueStore queue = storeOf(key);
        if (queue != null) {
            queue.in(waiter.context()).keep(tail(key)).filter(exists -> exists)
                    .subscribe(exists -> then.run(), this::failed);
        }
    }

    boolean isForeign(String id) {
        return !id.startsWith(process);
    }

    /** The server has accepted the commands for a place. */
    void joined() {
        withoutQueue.succeeded();
    }

    void failed(Throwable failure) {
        withoutQueue.failed();
        LOG.debug("Processes wait for locks without a queue for now: {}", failure.getMessage());
    }

    /** The turn of a key that was in use a moment ago, or a new one. Keys that collide only cost order. */
    Turn recall(String key, long nowNanos) {
        Turn last = recent.getAndSet(Math.floorMod(key.hashCode(), REMEMBERED), null);
        return last != null && last.continues(key, nowNanos) ? last : new Turn(key, nowNanos);
    }

    void remember(String key, Turn turn) {
        recent.set(Math.floorMod(key.hashCode(), REMEMBERED), turn);
    }
}
