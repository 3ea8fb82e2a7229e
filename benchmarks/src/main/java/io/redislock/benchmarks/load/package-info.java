/** Load generators that the suites share, in this JVM and in child processes. */
@NullMarked
package io.redislock.benchmarks.load;

import org.jspecify.annotations.NullMarked;
