package io.redislock.reactor.internal.composed;

import org.jspecify.annotations.Nullable;
import reactor.core.publisher.Mono;
import reactor.core.publisher.Sinks;

/**
 * One call's share of a lease that nested calls have joined. The last share to end releases the key.
 *
 * <p>Not a hold on the outer work's scope: that would delay the outer result, for ever if the result is the share.
 */
public final class Share {

    /** Stands for the share of a handle that was released before any call joined it. */
    public static final Share NEVER_JOINED = new Share(new Holders(Share.class), false, State.LAST);

    private enum State { OPEN, LEFT, LOST, LAST }

    private final Holders holders;
    private final boolean forWork;
    private final Sinks.Empty<Void> left = Sinks.empty();
    private volatile State state;

    private Share(Holders holders, boolean forWork, State state) {
        this.holders = holders;
        this.forWork = forWork;
        this.state = state;
    }

    /** The share of the work that acquired the lease. */
    public static Share first(Object handle) {
        return new Share(new Holders(handle), true, State.OPEN);
    }

    /** Another share; {@code null} once this one has ended. */
    public @Nullable Share join(boolean work) {
        synchronized (holders) {
            if (state != State.OPEN) {
                return null;
            }
            holders.count(work, 1);
            return new Share(holders, work, State.OPEN);
        }
    }

    /**
     * Ends this share, once, and returns whether it releases the key. A lost lease waits for work only, because nothing
     * makes the owner of a bare handle release it.
     */
    public boolean end(boolean leaseHeld) {
        synchronized (holders) {
            if (state == State.OPEN) {
                holders.count(forWork, -1);
                if (leaseHeld) {
                    state = holders.all == 0 ? State.LAST : State.LEFT;
                } else {
                    state = holders.working == 0 ? State.LAST : State.LOST;
                }
            }
        }
        if (hasLeft()) {
            left.tryEmitEmpty();
        }
        return state == State.LAST;
    }

    /** Whether it ended while others went on holding the lease, whose fate no longer concerns it. */
    public boolean hasLeft() {
        return state == State.LEFT;
    }

    /** Completes when it {@link #hasLeft}. */
    public Mono<Void> left() {
        return left.asMono();
    }

    /** Whether this handle acquired the lease. */
    public boolean wasAcquiredBy(Object handle) {
        return holders.first == handle;
    }

    private static final class Holders {

        /** The lease is renewed only while this handle is reachable. */
        final Object first;
        int all = 1;
        int working = 1;

        Holders(Object first) {
            this.first = first;
        }

        void count(boolean work, int change) {
            all += change;
            working += work ? change : 0;
        }
    }
}
