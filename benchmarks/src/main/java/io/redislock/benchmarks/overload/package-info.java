/** The overload suite's application, which runs in a JVM of its own, and the servers that cannot keep up with it. */
@NullMarked
package io.redislock.benchmarks.overload;

import org.jspecify.annotations.NullMarked;
