/** Measurements, the environment they were taken in, and the file that stores both. */
@NullMarked
package io.redislock.benchmarks.results;

import org.jspecify.annotations.NullMarked;
