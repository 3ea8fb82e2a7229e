/** The exemptions that this library needs from BlockHound, which finds them through {@code META-INF/services}. */
@NullMarked
package io.redislock.reactor.internal.blockhound;

import org.jspecify.annotations.NullMarked;
