package io.redislock.reactor.internal.holding;

import io.redislock.internal.protocol.WireText;
import java.time.Duration;

import static io.redislock.reactor.internal.thread.AsyncLogger.LOCK_LOG;

/**
 * What a loss means for the work of Reactor's own {@code usingWhen}, which the library cannot cancel. An error that is
 * sent to its subscriber from outside could be overtaken by a value in flight, so the work is only reported.
 */
final class UnstoppableWork {

    private static final Duration TIME_TO_STOP = Duration.ofSeconds(1);
    private static final String REMEDY = "Reactor's usingWhen does not stop its work at a loss. For work that ends, "
            + "use RedisLock.usingWhen. For work that does not, elect a leader with whileLeader, or with @Leader in "
            + "Spring Boot";

    private UnstoppableWork() {
    }

    static void reportIfItOutlivesLoss(HeldLeaseState lost) {
        if (lost.holders().hasUsingWhen()) {
            lost.clock().schedule(() -> {
                if (lost.holders().hasUnstoppableWork()) {
                    LOCK_LOG.error("The work under the lock {} still runs a second after the loss, so it can overlap "
                            + "with another holder's. {}", WireText.shown(lost.key()), REMEDY);
                }
            }, TIME_TO_STOP);
        }
    }

    static void reportIfItOutlivesClosing(HeldLeaseState closed) {
        if (closed.holders().hasUnstoppableWork()) {
            LOCK_LOG.warn("Closing leaves the lock {} to expire, because its work still runs. {}",
                    WireText.shown(closed.key()), REMEDY);
        }
    }
}
