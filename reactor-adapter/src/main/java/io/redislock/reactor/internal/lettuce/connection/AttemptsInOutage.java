package io.redislock.reactor.internal.lettuce.connection;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The attempts that began while their server had no connection. Closing waits for every attempt, so it lets these time
 * out early. That includes later ones, because a batch is sent a moment after its attempt has begun.
 */
public final class AttemptsInOutage {

    interface Attempt {

        /** One that may have run keeps its timeout, because its reply says whether it needs a release. */
        void timeOutIfUnwritten();
    }

    private final Set<Attempt> attempts = ConcurrentHashMap.newKeySet();
    private volatile boolean closing;

    void add(Attempt attempt) {
        attempts.add(attempt);
        if (closing) {
            attempt.timeOutIfUnwritten();
        }
    }

    void remove(Attempt attempt) {
        attempts.remove(attempt);
    }

    public void timeOutFromNowOn() {
        if (!closing) {
            closing = true;
            attempts.forEach(Attempt::timeOutIfUnwritten);
        }
    }
}
