/**
 * The advice behind {@code @Locked}: validates the annotation, evaluates its keys and locks each call.
 *
 * <p>Read {@code LockedMethod} first: it is the interceptor that locks the calls of one method. {@code LockedMethods}
 * is the advisor that makes Spring proxy a bean with such methods, and {@code LockedAnnotationDeclaration} finds the
 * annotation that applies to each. {@code LockedAdviceChainFactory} builds each proxy's advice chains, with the locks
 * and with the interceptors that hold a lock until a transaction has ended. A locked method gets the
 * {@code ReactiveRedisLocks} bean only at its first call, from {@code LazyLocksBeanLookup}, which keeps the creation of
 * that bean off the event loops.
 *
 * <p>{@code LockedMethodParser} checks each annotation. Every check reports to the method's {@code Findings}, and the
 * table in {@code Mistake} decides between a warning and a refusal.
 *
 * <p>Each of the following packages of the starter depends only on packages that come later in the list:
 * <ol>
 * <li>{@code audit} fails the creation of a bean whose advice chains lack a lock.
 * <li>{@code locked} is this package.
 * <li>{@code jobs} runs a scheduled method as often as intended.
 * <li>{@code transaction} turns a cancellation into a rollback that the lock's release waits for.
 * <li>{@code advice} keeps other advice from skipping or outlasting the lock.
 * <li>{@code coroutine} detects when a cancelled coroutine has ended.
 * </ol>
 * The packages {@code connection}, which holds the {@code ReactiveRedisLocks} bean, {@code cache} and
 * {@code properties} stand outside this order.
 */
@NullMarked
package io.redislock.spring.boot.internal.locked;

import org.jspecify.annotations.NullMarked;
