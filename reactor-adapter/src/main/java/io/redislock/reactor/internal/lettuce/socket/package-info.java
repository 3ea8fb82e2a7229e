/**
 * Opens and closes single Lettuce connections, to a primary or a Sentinel. A {@link ConnectAttempt} opens one, and
 * {@link ConnectFailures} explains why it could not. {@link Sockets} closes one. {@link HiddenField} and
 * {@link NettyChannelRegistry} reach what Lettuce does not expose.
 */
@NullMarked
package io.redislock.reactor.internal.lettuce.socket;

import org.jspecify.annotations.NullMarked;
