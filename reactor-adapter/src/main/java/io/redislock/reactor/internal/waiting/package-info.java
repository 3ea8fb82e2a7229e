/**
 * Decides which caller in this process gets a lock next, and when an attempt to acquire the key is sent to Redis. This
 * package creates leases, but knows nothing of the handles that the application gets for them. Start with
 * {@link LockEntry}, which receives the events of one key, and {@link KeyWaiters}, which decides what follows from
 * them.
 *
 * <p><b>Waiters.</b> A waiter becomes <i>due</i> ({@code AWAITING}) when it arrives, after each retry delay, and at its
 * wait limit. It stays due until it gets the lock, an error or "busy". Between those times it <i>sleeps</i>.
 *
 * <p><b>The rules of waiting.</b> Comments cite these rules by number. {@code docs/architecture.md} states them in
 * full, and {@code WaitingPolicyTest} has a test under each rule's name.
 * <ol>
 * <li>Callers are served in order: {@link WaitQueue}.
 * <li>One attempt at a time: {@link AttemptTracker}.
 * <li>An attempt needs a reason: {@link AttemptPacer}.
 * <li>Fruitless changes slow down: {@code AttemptPacer.KeyChangeBackoff}.
 * <li>Busy needs evidence: {@code KeyWaiters.reportBusyToBlockedWaiters} and
 *     {@code KeyWaiters.startAttemptOrReportBusy}.
 * <li>Every wait ends: {@link AttemptTracker#collectTimedOutWaiters}.
 * <li>Processes take turns: {@code CrossProcessContentionState.mustQueue} and {@link CrossProcessFairness}.
 * <li>A turn lasts one time slice: {@code CrossProcessContentionState.isWithinTimeSlice}.
 * <li>A long streak pauses: {@code CrossProcessContentionState.FairnessPauseSchedule}.
 * <li>A waiting writer bars new readers: {@code CrossProcessFairness.WaitingWriterMark}.
 * </ol>
 * {@code AttemptPacer} and {@code CrossProcessContentionState} only record events and answer questions.
 * {@code KeyWaiters} and {@code CrossProcessFairness} act on the answers.
 *
 * <p><b>Durations.</b> All durations in these rules derive from the caller's options and four constants:
 * <ul>
 * <li>the time slice, 20 ms ({@code CrossProcessContentionState.TIME_SLICE_NANOS});
 * <li>the unit of {@code PTTL}, 1 ms ({@link Nanos#PTTL_RESOLUTION_NANOS});
 * <li>the renewal period of the queue of processes, 1 s ({@code ProcessQueueStore.RENEWAL_PERIOD});
 * <li>the lifetime of a waiting writer's mark, 1.5 s ({@code WaitingWriterMark.TTL}).
 * </ul>
 * The last two are part of the protocol that this release has in common with earlier releases.
 *
 * <p><b>Readers and permits.</b> On a shared key, one attempt acquires leases for up to 64 waiters
 * ({@link WaitQueue#servedWith}). Readers that overlap might never free the key, which is why a writer that waits for
 * them sets the writer's mark.
 */
@NullMarked
package io.redislock.reactor.internal.waiting;

import org.jspecify.annotations.NullMarked;
