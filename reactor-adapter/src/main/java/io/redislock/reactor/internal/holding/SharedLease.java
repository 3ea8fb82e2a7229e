package io.redislock.reactor.internal.holding;

import io.redislock.reactor.internal.releasing.ReleaseSender.Outcome;
import io.redislock.reactor.internal.store.LockStore;
import io.redislock.reactor.internal.store.OwnedKey;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A lease on the server that several callers of this process hold in turn. Nothing is written when the lock is handed
 * on. To Redis and to other processes this is one holder, so the proof that two processes exclude each other stays as
 * it is. A release is confirmed by an ownership check that was sent after it, and finds the key still ours:
 * <pre>
 *   holders    A            | B | C | D              |
 *   commands   acquisition  check       check        release
 *   confirmed                           A     B, C   D
 * </pre>
 */
final class SharedLease {

    /** In percent: each holder has nearly all of the expiry that it asked for. */
    private static final int LEAST_OF_EXPIRY = 95;

    private final LockStore store;
    private final LocalWaitersLeaseListener events;
    private final OwnedKey owned;
    private final long leastNanos;
    /** Of holders that have handed the lock on, in this order, without an outcome yet. */
    private final List<HolderRelease> unconfirmed = new ArrayList<>();
    /** For how many of them the check in flight was sent; zero when there is none. */
    private int asked;
    /** The last holder's release is being sent. A check may run after it, and then finds no key of ours. */
    private boolean ending;
    private @Nullable Outcome end;
    /** The present holder knows the owner value and may have released by it: that is no loss of those before it. */
    private volatile boolean valueShown;

    SharedLease(LockStore store, LocalWaitersLeaseListener events, OwnedKey owned) {
        this.store = store;
        this.events = events;
        this.owned = owned;
        this.leastNanos = owned.options().expiry().toNanos() / 100 * LEAST_OF_EXPIRY;
    }

    /** @param remaining what is left of the lease */
    boolean mayBeHandedOn(Duration remaining) {
        return remaining.toNanos() >= leastNanos;
    }

    /** This holder has handed the lock on. Its release is told the outcome. */
    void confirm(HolderRelease release) {
        synchronized (this) {
            unconfirmed.add(release);
            if (end == null && (asked > 0 || ending)) {
                return; // the next check is for it, or the last release
            }
            asked = unconfirmed.size();
        }
        if (end == null) {
            ask(release);
        } else {
            answered(end);
        }
    }

    void valueShown() {
        valueShown = true;
    }

    /** The last holder releases the key. There are no further checks: the outcome counts for all. */
    synchronized void ending() {
        ending = true;
    }

    /** The last holder's release has an outcome. */
    void ended(Outcome outcome) {
        synchronized (this) {
            end = outcome;
            asked = unconfirmed.size();
        }
        answered(outcome);
    }

    /** Asks whether the key is ours. Only reads: the check may run after the last release. */
    private void ask(HolderRelease last) {
        store.query(owned.key(), owned.options().commandTimeout())
                .subscribe(answer -> replied(Outcome.of(owned.whose(answer.reply()), answer.resent())),
                        failure -> replied(Outcome.UNANSWERED), null, last.context());
    }

    private void replied(Outcome outcome) {
        boolean last;
        synchronized (this) {
            last = ending;
            if (outcome == Outcome.UNANSWERED) {
                asked = unconfirmed.size(); // a release waits for one check that times out, not for two
            }
        }
        if (outcome != Outcome.DELETED && !last) {
            events.changed(owned.key().onTheWire()); // the present holder may have lost it as well
        }
        if (!last || outcome == Outcome.DELETED || outcome == Outcome.UNANSWERED) {
            answered(outcome); // else the last release may have deleted the key before, and its outcome counts
        }
    }

    private void answered(Outcome outcome) {
        List<HolderRelease> told;
        HolderRelease last;
        synchronized (this) {
            List<HolderRelease> covered = unconfirmed.subList(0, asked);
            told = List.copyOf(covered);
            covered.clear();
            asked = ending ? 0 : unconfirmed.size();
            last = asked == 0 ? null : unconfirmed.get(asked - 1);
        }
        if (last != null) {
            ask(last);
        }
        Outcome proven = valueShown && outcome.provenLoss() != null ? Outcome.UNCONFIRMED : outcome;
        told.forEach(release -> release.confirmed(proven));
    }
}
