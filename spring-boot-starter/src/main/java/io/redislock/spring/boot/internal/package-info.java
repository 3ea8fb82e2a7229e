/**
 * The implementation of the starter. Nothing in this package or its subpackages is API. This package itself contains
 * only {@code HiddenFields}, and what the subpackages need to fail a startup: the exception, its failure analyzer, and
 * {@code StartupMistakes}.
 *
 * <p>Four subpackages implement {@code @Locked}. Each may depend only on those that follow it:
 * <ol>
 * <li>{@code locked} builds each proxy's advice chain and takes the lock. Start there.
 * <li>{@code transaction} keeps the lock until a reactive transaction has ended.
 * <li>{@code advice} keeps other advice from skipping or outlasting the lock.
 * <li>{@code coroutine} detects when a cancelled coroutine has ended.
 * </ol>
 *
 * <p>Beside them, {@code audit} checks that every annotated method really gets its lock, {@code connection} contains
 * the locks bean, {@code jobs} runs each tick of a cron job once, {@code leader} implements {@code @Leader},
 * {@code web} deals with HTTP, {@code cache} implements single-flight caches, and {@code properties} explains mistakes
 * in the configuration.
 */
@NullMarked
package io.redislock.spring.boot.internal;

import org.jspecify.annotations.NullMarked;
