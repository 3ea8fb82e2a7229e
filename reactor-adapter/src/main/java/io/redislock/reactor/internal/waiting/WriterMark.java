package io.redislock.reactor.internal.waiting;

import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.Sharing;
import io.redislock.reactor.internal.holding.LockEnvironment;
import io.redislock.reactor.internal.operator.Steps;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/**
 * Keeps new readers out while a writer waits for the present ones, who could otherwise overlap for ever. The mark is a
 * short lease among those of the readers. It outlasts them, until a writer replaces it. It is advisory: a command that
 * fails costs order, never exclusion. Guarded by the key's {@link LockEntry}.
 */
final class WriterMark {

    /** How long a dead writer keeps readers out. */
    private static final Duration LIFE = Duration.ofMillis(1500);
    /** Each renewal also removes the leases of dead readers. */
    private static final Duration RENEWAL = Duration.ofMillis(500);

    private final LockEnvironment environment;
    private final LockKey key;
    private final Context context;
    private final Runnable onWritten;
    private long renewalNanos = LockTable.NEVER;

    /** @param onWritten told of each change, which the server does not report to its author */
    WriterMark(Waiter writer, Runnable onWritten) {
        this.environment = writer.environment();
        this.key = writer.key().with(Sharing.READERS);
        this.context = writer.context();
        this.onWritten = onWritten;
    }

    /** When {@link #follow} is due again. */
    long renewalNanos() {
        return renewalNanos;
    }

    /** Sets, renews or removes the mark as the first waiter needs it. Returns false when that is no writer. */
    boolean follow(@Nullable Waiter first, Turn turn, long now, Steps steps) {
        if (first == null || first.sharing().isShared()) {
            remove(steps);
            return false;
        }
        if (turn.isBehind() && turn.mustWait(now)) {
            remove(steps); // those ahead may be readers
        } else if (isSet() || first.hasWaited() && !turn.mustWait(now)) {
            keep(now, steps);
        }
        return true;
    }

    private boolean isSet() {
        return renewalNanos != LockTable.NEVER;
    }

    private void keep(long now, Steps steps) {
        if (!isSet() || now >= renewalNanos) {
            renewalNanos = LockTable.after(now, RENEWAL);
            steps.send(() -> send(environment.store().take(key, Sharing.WAITING_WRITER, LIFE, LIFE)));
        }
    }

    private void remove(Steps steps) {
        if (isSet()) {
            renewalNanos = LockTable.NEVER;
            steps.send(() -> send(environment.store().release(key, Sharing.WAITING_WRITER, LIFE)));
        }
    }

    private void send(Mono<?> command) {
        if (environment.store().unreachable(key, LIFE) == null) {
            environment.closing().begin();
            command.contextWrite(context).onErrorComplete()
                    .subscribe(answer -> onWritten.run(), null, environment.closing()::end);
        }
    }
}
