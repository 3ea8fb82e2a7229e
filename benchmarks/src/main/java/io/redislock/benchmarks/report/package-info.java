/** Turns result files into tables and charts. Nothing is measured here. */
@NullMarked
package io.redislock.benchmarks.report;

import org.jspecify.annotations.NullMarked;
