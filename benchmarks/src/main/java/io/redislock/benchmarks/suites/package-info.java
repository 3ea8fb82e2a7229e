/** The suites that can be named on the command line. Each measures one thing. */
@NullMarked
package io.redislock.benchmarks.suites;

import org.jspecify.annotations.NullMarked;
