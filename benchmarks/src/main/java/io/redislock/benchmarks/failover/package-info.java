/** The deployments and failures with which the failover suite measures recovery. */
@NullMarked
package io.redislock.benchmarks.failover;

import org.jspecify.annotations.NullMarked;
