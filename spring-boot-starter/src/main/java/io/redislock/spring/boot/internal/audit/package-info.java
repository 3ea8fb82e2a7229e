/**
 * Checks, as beans are created, that every {@code @Locked} method is really locked, and finds likely mistakes.
 *
 * <p>Read {@code LockedBeanAuditor} first. It has {@code LockedAnnotationScanner} find the annotations independently of
 * the lookup that the advice uses. {@code BeanProxyLayers} then checks that the advice chain of each annotated method
 * contains a lock, and the auditor fails the creation of a bean whose chains lack one.
 *
 * <p>Cases that may be intentional are findings of {@code LockedBeanChecks}, which a name can allow. An example is a
 * bean's call to its own locked method, which {@code SelfInvocationFinder} finds in the class files.
 *
 * <p>{@code GuessChecks} finds the protections that another version of a library has switched off.
 *
 * <p>No other internal package depends on this one.
 */
@NullMarked
package io.redislock.spring.boot.internal.audit;

import org.jspecify.annotations.NullMarked;
