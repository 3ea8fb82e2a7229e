package io.redislock.reactor.internal.waiting;

import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.Sharing;
import io.redislock.reactor.internal.holding.Closing;
import io.redislock.reactor.internal.store.LockStore;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/**
 * Keeps new readers out while a writer waits for the present ones, who could otherwise overlap for ever (rule 10). The
 * mark is a short lease among those of the readers. It outlasts them, until a writer replaces it. It is advisory: a
 * command that fails costs order, never exclusion. Guarded by the key's {@link LockEntry}.
 *
 * <p>The key's format has room for one mark, so only the first process in the queue sets and removes it.
 */
final class WriterMark {

    /** How long a dead writer keeps readers out. */
    private static final Duration LIFE = Duration.ofMillis(1500);
    /** Each renewal also removes the leases of dead readers. */
    private static final Duration RENEWAL = LIFE.dividedBy(3);

    private final LockStore store;
    private final Closing closing;
    private final LockKey key;
    private final Context context;
    private final LockEntry entry;
    private long renewalNanos = LockTable.NEVER;

    WriterMark(LockEntry entry, Waiter writer) {
        this.store = writer.table().store();
        this.closing = writer.table().closing();
        this.key = writer.key().with(Sharing.READERS);
        this.context = writer.context();
        this.entry = entry;
    }

    /** When {@link #follow} is due again. */
    long renewalNanos() {
        return renewalNanos;
    }

    /** Whether it may be in place although an attempt from that moment found no readers. */
    boolean wasSetAfter(long nanos) {
        return renewalNanos != LockTable.NEVER && renewalNanos - RENEWAL.toNanos() > nanos;
    }

    /** Sets, renews or removes the mark as the first waiter needs it. Returns false when that is no writer. */
    boolean follow(@Nullable Waiter first, long now) {
        boolean isSet = renewalNanos != LockTable.NEVER;
        Waiter writer = first != null && first.kind().barsReaders() ? first : null;
        if (writer != null && (isSet || writer.hasWaited()) && entry.turn().isFirstInQueue(entry, writer)) {
            if (!isSet || now >= renewalNanos) {
                renewalNanos = LockTable.after(now, RENEWAL);
                entry.steps().send(() -> send(store.take(key, Sharing.WAITING_WRITER, LIFE, LIFE)));
            }
        } else if (isSet) {
            renewalNanos = LockTable.NEVER;
            entry.steps().send(() -> send(store.release(key, Sharing.WAITING_WRITER, LIFE)));
        }
        return writer != null;
    }

    /** The server does not report a change to its author. */
    private void send(Mono<?> command) {
        if (store.unreachable(key, LIFE) == null) {
            Closing.Pending pending = closing.delayClose();
            command.contextWrite(context).onErrorComplete()
                    .subscribe(answer -> entry.changed(), null, pending::done);
        }
    }
}
