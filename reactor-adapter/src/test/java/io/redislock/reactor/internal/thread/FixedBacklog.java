package io.redislock.reactor.internal.thread;

record FixedBacklog(Backlog backlog) implements OverflowQueue {

    static final OverflowQueue NO_BACKLOG = new FixedBacklog(Backlog.NONE);

    @Override
    public void runObserved(Runnable signal) {
        signal.run();
    }
}
