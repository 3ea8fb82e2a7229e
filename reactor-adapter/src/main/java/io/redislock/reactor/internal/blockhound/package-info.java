/** The settings that this library needs in BlockHound, which finds them through {@code META-INF/services}. */
@NullMarked
package io.redislock.reactor.internal.blockhound;

import org.jspecify.annotations.NullMarked;
