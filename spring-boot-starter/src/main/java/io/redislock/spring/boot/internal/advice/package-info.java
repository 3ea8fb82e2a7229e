/**
 * Runs the other advice of a locked method, such as security, retries or caching, so that none of it can skip or
 * outlast the lock or the transaction.
 *
 * <p>Read {@code RepeatableInvocation} first: it keeps advice outside the lock from skipping the lock on a second
 * subscription. {@code ContextAndCancellationBridge} keeps advice inside the lock from letting the method outlast the
 * lock. {@code ProxyIntrospection} unwraps proxies, {@code MockDetector} recognizes test doubles, and
 * {@code ReactiveResultType} converts a method's result to and from a publisher.
 *
 * <p>Of the starter's other internal packages, this one depends only on {@code coroutine}.
 */
@NullMarked
package io.redislock.spring.boot.internal.advice;

import org.jspecify.annotations.NullMarked;
