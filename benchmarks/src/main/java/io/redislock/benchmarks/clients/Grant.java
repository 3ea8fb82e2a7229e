package io.redislock.benchmarks.clients;

import reactor.core.publisher.Mono;

/** A lock that is held. */
public interface Grant {

    /** Gives it back; completes, or emits whatever it likes and completes, when that is done. */
    Mono<?> release();
}
