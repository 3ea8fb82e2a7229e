package io.redislock.reactor.internal.store;

import org.jspecify.annotations.Nullable;

/** Tickets in arrival order. They are their own links, so any of them can leave in constant time. Not thread-safe. */
final class TicketQueue {

    private @Nullable Ticket first;
    private @Nullable Ticket last;

    @Nullable Ticket first() {
        return first;
    }

    void add(Ticket ticket) {
        link(last, ticket);
        link(ticket, null);
    }

    /** Returns false when the ticket was not waiting. It must not be in another queue. */
    boolean remove(Ticket ticket) {
        if (ticket.ahead == null && ticket != first) {
            return false;
        }
        link(ticket.ahead, ticket.behind);
        ticket.ahead = null;
        ticket.behind = null;
        return true;
    }

    private void link(@Nullable Ticket ahead, @Nullable Ticket behind) {
        if (ahead == null) {
            first = behind;
        } else {
            ahead.behind = behind;
        }
        if (behind == null) {
            last = ahead;
        } else {
            behind.ahead = ahead;
        }
    }
}
