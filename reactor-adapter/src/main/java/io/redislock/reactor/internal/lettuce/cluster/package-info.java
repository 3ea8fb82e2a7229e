/** Routes each key to the connection of its master in a Redis Cluster. */
@NullMarked
package io.redislock.reactor.internal.lettuce.cluster;

import org.jspecify.annotations.NullMarked;
