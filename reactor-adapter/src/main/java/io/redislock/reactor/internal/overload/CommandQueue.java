package io.redislock.reactor.internal.overload;

import org.jspecify.annotations.Nullable;

/** A FIFO queue whose nodes are the commands, so that any can be removed in constant time. Not thread-safe. */
final class CommandQueue {

    private @Nullable QueuedCommand first;
    private @Nullable QueuedCommand last;

    @Nullable QueuedCommand first() {
        return first;
    }

    void addLast(QueuedCommand command) {
        command.queue = this;
        link(last, command);
        link(command, null);
    }

    void remove(QueuedCommand command) {
        command.queue = null;
        link(command.previous, command.next);
        command.previous = null;
        command.next = null;
    }

    private void link(@Nullable QueuedCommand previous, @Nullable QueuedCommand next) {
        if (previous == null) {
            first = next;
        } else {
            previous.next = next;
        }
        if (next == null) {
            last = previous;
        } else {
            next.previous = previous;
        }
    }
}
