/**
 * Keeps leases past their calls, for transactions and responses. {@code docs/architecture.md} has the rules.
 * A {@link LeaseOwner} has a {@link KeptKey} for each key, and {@link AcquisitionInOwners} takes a call through its
 * {@link Turn}s. Nothing here sends a command, and no application code runs under a monitor.
 */
@NullMarked
package io.redislock.reactor.internal.kept;

import org.jspecify.annotations.NullMarked;
