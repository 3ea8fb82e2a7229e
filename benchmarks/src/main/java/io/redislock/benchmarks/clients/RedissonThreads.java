package io.redislock.benchmarks.clients;

import org.redisson.config.Config;

/** How many threads Redisson gets. On a small machine, fewer are faster unless the application's work occupies them. */
public enum RedissonThreads {

    /** 32 Netty threads and 16 others. */
    DEFAULT,
    /** One Netty thread and two others for each processor. */
    REDUCED;

    public Config newConfig() {
        int processors = Runtime.getRuntime().availableProcessors();
        return this == DEFAULT ? new Config() : new Config().setThreads(2 * processors).setNettyThreads(processors);
    }
}
