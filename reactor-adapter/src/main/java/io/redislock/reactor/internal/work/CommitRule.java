package io.redislock.reactor.internal.work;

import io.redislock.LockLostException;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;

/**
 * Decides whether its locks let a transaction commit: they do unless one that it requires is lost.
 *
 * <ul>
 * <li>Every transaction requires the leases that it keeps.
 * <li>A blocking one also requires the locks that were {@linkplain #heldAtBegin held around its beginning}. One that
 *     begins after a loss is taken for a clean-up.
 * <li>A reactive one requires the locks around it that have not been waived for a clean-up, and tolerates a loss to
 *     closing until the deadline. {@code LeaseCheck} finds those, and explains why.
 * <li>If it has waited for cancelled work, it requires all the locks around it, because any loss stops that work.
 * </ul>
 */
public final class CommitRule {

    private CommitRule() {
    }

    /** {@code isAcquired()} would drop a group of which one key has been released, although the others are held. */
    public static List<LockProtectingWork> heldAtBegin(Stream<LockProtectingWork> around) {
        return around.filter(lock -> lock.loss().isEmpty()).toList();
    }

    /** Reads the clock. */
    public static @Nullable LockLostException findVeto(List<LockProtectingWork> required) {
        for (LockProtectingWork lock : required) {
            LockLostException loss = lock.errorIfLost();
            if (loss != null) {
                return loss;
            }
        }
        return null;
    }

    public static Mono<Void> failIfVetoed(List<LockProtectingWork> required) {
        LockLostException veto = findVeto(required);
        return veto == null ? Mono.empty() : Mono.error(veto);
    }
}
