/**
 * For applications that come from another library: {@code BothLocks} is the first of two deployments. The tests run
 * instances with this library beside instances with the other.
 *
 * <p>What stands between {@code // snippet: name} and {@code // end} is shown in the documentation, word for word.
 */
package io.redislock.examples.moving;
