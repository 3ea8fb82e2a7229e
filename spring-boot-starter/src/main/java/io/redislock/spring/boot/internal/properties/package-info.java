/** Explains mistakes in the properties. Nothing here changes what they mean. */
@NullMarked
package io.redislock.spring.boot.internal.properties;

import org.jspecify.annotations.NullMarked;
