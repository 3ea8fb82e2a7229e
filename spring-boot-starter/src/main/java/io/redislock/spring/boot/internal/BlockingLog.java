package io.redislock.spring.boot.internal;

import io.redislock.reactor.ReactiveRedisLocks;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;

/** The logger of {@link ReactiveRedisLocks} for threads that may block: a line is written before the call returns. */
public final class BlockingLog {

    public static final Log LOG = LogFactory.getLog(ReactiveRedisLocks.class);

    private BlockingLog() {
    }
}
