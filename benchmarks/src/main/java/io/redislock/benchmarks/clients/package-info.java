/** The libraries under comparison, each behind the few calls that all have in common. Nothing is measured here. */
@NullMarked
package io.redislock.benchmarks.clients;

import org.jspecify.annotations.NullMarked;
