package io.redislock.reactor.internal.holding;

import io.redislock.LockLoss;
import io.redislock.internal.protocol.OwnedReply;
import io.redislock.reactor.internal.releasing.ReleaseSender;
import io.redislock.reactor.internal.store.Answer;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.OwnedKey;
import io.redislock.reactor.internal.time.Durations;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import reactor.core.publisher.Mono;

/**
 * Checks whether the key of a lease still holds our value after the server has reported a change. There is one check at
 * a time. When checks find no loss, the gaps between them grow up to the period of renewals, however many changes the
 * server reports; less where harmless changes are normal.
 */
final class OwnershipCheck {

    private static final Duration FIRST_GAP = Duration.ofMillis(50);
    /** Harmless changes are normal on a shared key and with Redlock, and must not delay the report of a loss. */
    private static final Duration LONGEST_SHARED_GAP = FIRST_GAP.multipliedBy(8);
    /** After this many gaps without a change, the next check is made at once again. */
    private static final int QUIET_GAPS = 10;
    private static final int SHARE_OF_EXPIRY = 3;

    private final HeldLeaseState held;
    private final LockStore store;
    private final Duration longestGap;
    /** Changes that no check has covered yet. */
    private final AtomicInteger changes = new AtomicInteger();
    private Duration gap = Duration.ZERO;
    private long lastNanos;

    OwnershipCheck(HeldLeaseState held, LockStore store) {
        this.held = held;
        this.store = store;
        this.longestGap = store.changesWhileHeld(held.ownedKey().key()) ? LONGEST_SHARED_GAP
                : held.options().expiry().dividedBy(SHARE_OF_EXPIRY);
        this.lastNanos = now();
    }

    void keyChanged() {
        if (changes.getAndIncrement() == 0) {
            if (now() - lastNanos > QUIET_GAPS * gap.toNanos()) {
                gap = Duration.ZERO;
            }
            checkAfterGap();
        }
    }

    private void checkAfterGap() {
        Duration wait = gap.minusNanos(now() - lastNanos);
        if (wait.isNegative() || wait.isZero()) {
            check();
        } else {
            held.clock().delay(wait).subscribe(tick -> check());
        }
    }

    private void check() {
        if (!held.lease().isHeld()) {
            return; // the count stays above zero, so this was the last check
        }
        int seen = changes.get();
        lastNanos = now();
        whose().subscribe(reply -> decide(reply, seen), failure -> checkAgain(), null, held.context());
    }

    /** Changes nothing. A shared key has no plain value to compare, so the lease is prolonged to 1 ms, a no-op. */
    private Mono<OwnedReply> whose() {
        OwnedKey owned = held.ownedKey();
        Duration timeout = held.options().commandTimeout();
        return held.sharing().isShared()
                ? store.prolong(owned.key(), owned.value(), Duration.ofMillis(1), null, timeout).map(Answer::reply)
                : store.query(owned.key(), timeout).map(answer -> owned.whose(answer.reply()));
    }

    private void decide(OwnedReply reply, int seen) {
        LockLoss loss = ReleaseSender.Outcome.of(reply, false).provenLoss();
        if (loss != null) {
            held.lease().lose(loss);
        } else if (changes.addAndGet(-seen) != 0) {
            checkAgain();
        } else if (store.pacesChecks()) {
            growGap();
        }
    }

    private void checkAgain() {
        growGap();
        checkAfterGap();
    }

    private void growGap() {
        gap = Durations.min(gap.isZero() ? FIRST_GAP : gap.multipliedBy(2), longestGap);
    }

    private long now() {
        return held.clock().nanoTime();
    }
}
