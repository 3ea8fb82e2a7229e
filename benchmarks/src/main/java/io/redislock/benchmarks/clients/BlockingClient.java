package io.redislock.benchmarks.clients;

/** A client that also serves callers that block. */
public interface BlockingClient {

    /** Waits on this thread for the lock, and releases it again. */
    void lockAndUnlock(String key);
}
