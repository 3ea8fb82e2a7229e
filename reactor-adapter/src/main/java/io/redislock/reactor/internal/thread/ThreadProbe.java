package io.redislock.reactor.internal.thread;

/** Tells what a {@code RUNNABLE} thread is doing. */
interface ThreadProbe {

    long UNKNOWN = -1;

    /** With this probe, a thread never counts as computing. */
    ThreadProbe NONE = thread -> UNKNOWN;

    /**
     * Returns the CPU time that the thread has used, if it is running Java code or waiting for a processor to do so.
     * Otherwise the result is {@link #UNKNOWN}: native code may be computing too, but may as well be reading a socket.
     */
    long cpuNanosIfInJava(Thread thread);
}
