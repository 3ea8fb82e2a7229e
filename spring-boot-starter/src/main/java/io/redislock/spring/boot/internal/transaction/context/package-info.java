/**
 * Works on the state of Spring's {@code TransactionContext}. {@link TransactionContextFork} keeps a cancelled nested
 * call apart from its caller, and {@link TransactionLoan} lets the consumer of a stream share its transaction all the
 * same.
 */
@NullMarked
package io.redislock.spring.boot.internal.transaction.context;

import org.jspecify.annotations.NullMarked;
