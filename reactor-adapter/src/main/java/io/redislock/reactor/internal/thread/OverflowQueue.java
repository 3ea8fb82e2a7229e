package io.redislock.reactor.internal.thread;

/** What an {@link EventLoopBudget} needs from the pool, to let a signal pass its queue. */
interface OverflowQueue {

    /** What a new task would have to wait for. */
    enum Backlog {
        /** The queue is short. */
        NONE,
        /** The queue is long, and the last tasks that were observed needed only a processor. */
        COMPUTING,
        /** The queue is long, and its tasks may block. */
        MAY_BLOCK
    }

    Backlog backlog();

    /** Runs a signal on the current thread, but observes it like a task. Otherwise the pool would not see it block. */
    void runObserved(Runnable signal);
}
