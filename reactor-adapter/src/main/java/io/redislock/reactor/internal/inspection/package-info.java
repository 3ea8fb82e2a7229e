/**
 * Serves the operators' calls {@code inspect}, {@code holds} and {@code revoke}, which tell who holds a lock and what
 * its release waits for, or take a lock from its holder. Acquiring and releasing do not depend on this package.
 *
 * <p>Read {@code InspectCall} first, which reads the holders of a key in any process from Redis.
 * {@code LocalHolds} lists and revokes the leases of this instance. The mechanisms behind both are in
 * the {@code holding} package: {@code HolderNoteWriter} stores the notes that name a lease's holder, and
 * {@code HeldLease} carries out a revocation.
 */
@NullMarked
package io.redislock.reactor.internal.inspection;

import org.jspecify.annotations.NullMarked;
