package io.redislock.reactor.internal.waiting;

import io.redislock.internal.protocol.LockKey;
import io.redislock.internal.protocol.Sharing;
import io.redislock.reactor.internal.holding.Closing;
import io.redislock.reactor.internal.operator.Steps;
import java.time.Duration;
import reactor.core.publisher.Mono;
import reactor.util.context.Context;

/**
 * Keeps new readers out while a writer waits for the present ones, who could otherwise overlap for ever (rule 10). The
 * mark is a short lease among those of the readers. It outlasts them, until a writer replaces it. It is advisory: a
 * failed command can upset the order, but never mutual exclusion. Not thread-safe.
 */
final class WriterMark {

    /** How long a dead writer keeps readers out. */
    private static final Duration LIFE = Duration.ofMillis(1500);
    /** Each renewal also removes the leases of dead readers. */
    private static final Duration RENEWAL = LIFE.dividedBy(3);

    private final WaitEnvironment environment;
    private final LockKey key;
    private final Context context;
    private final Steps steps;
    private final Runnable onChange;
    private long renewalNanos = Moments.NEVER;

    /** @param onChange called after each command, because the server does not report a change to its author */
    WriterMark(WaitEnvironment environment, Waiter writer, Steps steps, Runnable onChange) {
        this.environment = environment;
        this.key = writer.key().with(Sharing.READERS);
        this.context = writer.context();
        this.steps = steps;
        this.onChange = onChange;
    }

    /** When {@link #keepSet} is due again. */
    long renewalNanos() {
        return renewalNanos;
    }

    boolean isSet() {
        return renewalNanos != Moments.NEVER;
    }

    /** Whether it may be in place although an attempt from that moment found no readers. */
    boolean wasSetAfter(long nanos) {
        return isSet() && renewalNanos - RENEWAL.toNanos() > nanos;
    }

    void keepSet(long now) {
        if (!isSet() || now >= renewalNanos) {
            renewalNanos = Moments.after(now, RENEWAL);
            steps.send(() -> send(environment.store().take(key, Sharing.WAITING_WRITER, LIFE, LIFE)));
        }
    }

    void remove() {
        if (isSet()) {
            renewalNanos = Moments.NEVER;
            steps.send(() -> send(environment.store().release(key, Sharing.WAITING_WRITER, LIFE)));
        }
    }

    private void send(Mono<?> command) {
        if (environment.store().unreachable(key, LIFE) == null) {
            Closing.Pending pending = environment.closing().delayClose();
            command.contextWrite(context).onErrorComplete().subscribe(answer -> onChange.run(), null, pending::done);
        }
    }
}
