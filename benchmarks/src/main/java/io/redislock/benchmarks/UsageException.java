package io.redislock.benchmarks;

/** The program was called in a way that it does not understand. The message says what to change. */
public final class UsageException extends RuntimeException {

    public UsageException(String message) {
        super(message);
    }
}
