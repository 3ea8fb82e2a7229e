/** Counts how often each tick of a cron job runs under this library and under ShedLock, while things go wrong. */
@NullMarked
package io.redislock.benchmarks.cron;

import org.jspecify.annotations.NullMarked;
