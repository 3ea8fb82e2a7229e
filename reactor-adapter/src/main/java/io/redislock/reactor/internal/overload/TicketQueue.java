package io.redislock.reactor.internal.overload;

import org.jspecify.annotations.Nullable;

/** Tickets in arrival order. They are their own links, so any of them can leave in constant time. Not thread-safe. */
final class TicketQueue {

    private @Nullable Ticket first;
    private @Nullable Ticket last;

    @Nullable Ticket first() {
        return first;
    }

    void add(Ticket ticket) {
        ticket.queue = this;
        link(last, ticket);
        link(ticket, null);
    }

    void remove(Ticket ticket) {
        ticket.queue = null;
        link(ticket.ahead, ticket.behind);
        ticket.ahead = null;
        ticket.behind = null;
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
