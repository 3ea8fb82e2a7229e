/** The fleet suite: many instances of an application, each with its own connections, compete for one lock. */
@NullMarked
package io.redislock.benchmarks.fleet;

import org.jspecify.annotations.NullMarked;
